/** The fields of the kinds that exist only in requests and responses, such as TokenReview and Scale. */

import Type, { type TSchema } from 'typebox';
import {
  describedObject,
  flag,
  list,
  objectReferenceShape,
  opaqueObject,
  optional,
  text,
  time,
} from '../shapes.ts';

type Fields = Record<string, TSchema>;

export const allOptional = (fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, optional(field)]));
const record = (description: string, fields: Fields): TSchema =>
  describedObject(description, allOptional(fields));
const texts = (description: string): TSchema => list(Type.String(), description);
const integer = (description: string): TSchema => Type.Integer({ description });

const user = {
  uid: text('The unique ID of the user.'),
  groups: texts('The groups of the user.'),
  extra: Type.Unsafe({
    type: 'object',
    description: 'Further attributes from the authenticator.',
    additionalProperties: { type: 'array', items: { type: 'string' } },
  }),
};
const userInfo = record('The authenticated user.', { username: text('The name of the user.'), ...user });

const selector = record('Narrows a request for a collection. RBAC does not consider it.', {
  rawSelector: text('The selector as a query parameter.'),
  requirements: list(
    record('One requirement.', {
      key: text('The field or label.'),
      operator: text('In, NotIn, Exists or DoesNotExist.'),
      values: texts('The values for In and NotIn.'),
    }),
    'The selector as a list of requirements.',
  ),
});
const attributes = {
  resourceAttributes: record('The request to check, if it is for a resource.', {
    namespace: text('The namespace. Empty means all namespaces, or a cluster-scoped resource.'),
    verb: text('The API verb, such as get or create.'),
    group: text('The API group of the resource.'),
    version: text('The API version of the resource.'),
    resource: text('The plural name of the resource.'),
    subresource: text('The subresource, such as status.'),
    name: text('The name of the object. Empty means all objects.'),
    fieldSelector: selector,
    labelSelector: selector,
  }),
  nonResourceAttributes: record('The request to check, if it is for another path.', {
    path: text('The URL path.'),
    verb: text('The HTTP method in lower case.'),
  }),
};
const evaluationError = text('What went wrong during the evaluation, if anything.');
const decision = record('The answer of the server.', {
  allowed: flag('Whether the request is allowed.'),
  denied: flag('Whether an authorizer has denied the request outright.'),
  reason: text('Why the request is allowed or not.'),
  evaluationError,
});
const subjectAccess = {
  spec: record('The user and the request.', { ...attributes, user: text('The name of the user.'), ...user }),
  status: decision,
};
const verbs = texts('The allowed verbs.');

export const requestFields: Record<string, [description: string, fields: Fields]> = {
  TokenReview: [
    'A TokenReview asks which user a bearer token authenticates.',
    {
      spec: record('The token to check.', {
        token: text('The bearer token.'),
        audiences: texts(
          'The token must be for one of these audiences. Defaults to those of the API server.',
        ),
      }),
      status: record('The answer of the server.', {
        authenticated: flag('Whether the token is valid.'),
        user: userInfo,
        audiences: texts('The requested audiences for which the token is valid.'),
        error: text('Set if the token is not valid.'),
      }),
    },
  ],
  SelfSubjectReview: [
    'A SelfSubjectReview asks who the caller is.',
    { status: record('The answer of the server.', { userInfo }) },
  ],
  SelfSubjectAccessReview: [
    'A SelfSubjectAccessReview asks whether the caller may make a request.',
    { spec: record('The request.', attributes), status: decision },
  ],
  SubjectAccessReview: ['A SubjectAccessReview asks whether a user may make a request.', subjectAccess],
  LocalSubjectAccessReview: [
    'A LocalSubjectAccessReview asks whether a user may make a request in one namespace.',
    subjectAccess,
  ],
  SelfSubjectRulesReview: [
    'A SelfSubjectRulesReview lists what the caller may do in a namespace.',
    {
      spec: record('The question.', { namespace: text('The namespace whose rules to list.') }),
      status: record('The answer of the server.', {
        resourceRules: list(
          record('One rule.', {
            verbs,
            apiGroups: texts('The API groups.'),
            resources: texts('The resources.'),
            resourceNames: texts('The names of the objects. Empty means all objects.'),
          }),
          'The permissions for resources.',
        ),
        nonResourceRules: list(
          record('One rule.', { verbs, nonResourceURLs: texts('The URL paths.') }),
          'The permissions for other paths.',
        ),
        incomplete: flag('Whether rules may be missing.'),
        evaluationError,
      }),
    },
  ],
  TokenRequest: [
    'A TokenRequest asks for a token of a service account.',
    {
      spec: record('The properties of the token.', {
        audiences: texts('The recipients of the token. Defaults to the API server.'),
        expirationSeconds: integer('The lifetime of the token. Defaults to one hour.'),
        boundObjectRef: record('A Pod, Secret or Node whose deletion revokes the token.', {
          apiVersion: text('The API version of the object.'),
          kind: text('The kind of the object.'),
          name: text('The name of the object.'),
          uid: text('The UID that the object must have.'),
        }),
      }),
      status: record('The answer of the server.', {
        token: text('The bearer token.'),
        expirationTimestamp: time('When the token expires.'),
      }),
    },
  ],
  Scale: [
    'A Scale reads or sets the number of replicas of another object.',
    {
      spec: record('The desired state.', { replicas: integer('The desired number of replicas.') }),
      status: record('The observed state.', {
        replicas: integer('The current number of replicas.'),
        selector: text('The label selector of the replicas.'),
      }),
    },
  ],
  Binding: [
    'A Binding assigns the Pod of the same name to a node.',
    { target: { ...objectReferenceShape, description: 'The node.' } },
  ],
  Eviction: [
    'An Eviction deletes the Pod of the same name, if its disruption budgets allow that.',
    { deleteOptions: opaqueObject('The options of the deletion, such as gracePeriodSeconds.') },
  ],
};
