/**
 * The audit policy: a Kubernetes `Policy` (audit.k8s.io/v1) that says which requests the audit log records,
 * and in how much detail. The first rule that matches a request decides.
 */
import { Type } from 'typebox';
import { firstLineOf } from '../../../lib/errors.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import { closedObject, flag, oneOf, optional, text } from '../../kinds/shapes.ts';
import { ApiError, type Cause, causeIf } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { RequestPath, ResourcePath } from '../http/request-path.ts';
import { compileSchema } from '../schema/schema.ts';
import type { User } from '../user.ts';

const levels = ['None', 'Metadata', 'Request', 'RequestResponse'] as const;
const stages = ['RequestReceived', 'ResponseStarted', 'ResponseComplete', 'Panic'] as const;

export type AuditLevel = (typeof levels)[number];
export type AuditStage = (typeof stages)[number];

interface GroupResources {
  group?: string;
  resources?: string[];
  resourceNames?: string[];
}

/** A rule of the audit policy. A list that is unset or empty matches every request. */
export interface AuditRule {
  level: AuditLevel;
  users?: string[];
  userGroups?: string[];
  verbs?: string[];
  resources?: GroupResources[];
  namespaces?: string[];
  nonResourceURLs?: string[];
  omitStages?: AuditStage[];
  omitManagedFields?: boolean;
}

export interface AuditPolicy {
  rules: AuditRule[];
  omitStages?: AuditStage[];
  omitManagedFields?: boolean;
}

/**
 * The default policy, which is also listed in docs/security/audit.md. It records no request or response
 * bodies, and therefore no Secret values and no tokens.
 */
export const defaultAuditPolicy: AuditPolicy = {
  omitStages: ['RequestReceived'],
  rules: [
    { level: 'Metadata', verbs: ['create', 'update', 'patch', 'delete', 'deletecollection', 'post', 'put'] },
    { level: 'Metadata', resources: [{ group: '', resources: ['secrets', 'pods/log'] }] },
    { level: 'Metadata', nonResourceURLs: ['/backup', '/restore', '/secret-keys/content'] },
  ],
};

/** The request attributes that audit rules are matched against. */
export interface AuditAttributes {
  /**
   * The user who authenticated. If that user impersonates another, this is still the original user, so
   * impersonation cannot change which audit rule applies.
   */
  user: User;
  verb: string;
  path: RequestPath;
}

export function matchingRule({ rules }: AuditPolicy, attributes: AuditAttributes): AuditRule | undefined {
  for (const rule of rules) if (matches(rule, attributes)) return rule;
  return undefined;
}

function matches(rule: AuditRule, { user, verb, path }: AuditAttributes): boolean {
  const { users, userGroups, verbs, resources, namespaces, nonResourceURLs } = rule;
  if (!allows(verbs, verb) || !allows(users, user.name)) return false;
  if (userGroups?.length && !userGroups.some((group) => user.groups.includes(group))) return false;
  if (nonResourceURLs?.length)
    return path.type === 'other' && nonResourceURLs.some((pattern) => matchesUrl(pattern, path.path));
  if (!resources?.length && !namespaces?.length) return true;
  if (path.type === 'other' || !allows(namespaces, namespaceOf(path))) return false;
  return !resources?.length || resources.some((listed) => matchesResource(listed, path));
}

function allows(listed: readonly string[] | undefined, value: string): boolean {
  return !listed?.length || listed.includes(value);
}

function matchesUrl(pattern: string, path: string): boolean {
  return pattern.endsWith('*') ? path.startsWith(pattern.slice(0, -1)) : path === pattern;
}

/**
 * Returns the namespace of the request, or '' for a cluster-scoped request. As in Kubernetes, a request for a
 * Namespace object counts as a request in that namespace.
 */
function namespaceOf({ namespace, group, resource, name }: ResourcePath): string {
  return namespace ?? (group === '' && resource === names.Namespace.plural ? (name ?? '') : '');
}

/**
 * Pods and Gantry tasks are two API names for the same objects, so an audit rule for either resource also
 * matches requests for the other.
 */
function matchesResource(listed: GroupResources, path: ResourcePath): boolean {
  if (matchesAs(listed, path, path.group, path.resource)) return true;
  const { Pod, Task } = names;
  if (path.resource === Pod.plural && path.group === Pod.group)
    return matchesAs(listed, path, Task.group, Task.plural);
  // A task is Gantry's Pod, so a rule that names `pods` also matches requests for tasks. A rule that names
  // only the core API group, without listing resources, does not match them.
  const isTask = path.resource === Task.plural && path.group === Task.group;
  return isTask && !!listed.resources?.length && matchesAs(listed, path, Pod.group, Pod.plural);
}

function matchesAs(
  { group: listedGroup = '', resources, resourceNames }: GroupResources,
  { name = '', subresource }: ResourcePath,
  group: string,
  resource: string,
): boolean {
  if (listedGroup !== group && listedGroup !== '*') return false;
  if (!resources?.length) return true;
  if (!allows(resourceNames, name)) return false;
  const full = subresource === undefined ? resource : `${resource}/${subresource}`;
  return resources.some(
    (pattern) =>
      pattern === full ||
      pattern === '*' ||
      (pattern.includes('*') && (pattern === `${resource}/*` || pattern === `*/${subresource}`)),
  );
}

const texts = (description: string) => optional(Type.Array(text(description)));
const omissions = {
  omitStages: optional(
    Type.Array(
      oneOf(
        [...stages],
        'A stage of request handling, such as RequestReceived, for which no audit record is written.',
      ),
    ),
  ),
  omitManagedFields: optional(flag('Whether to omit metadata.managedFields from recorded objects.')),
};

const schema = compileSchema(
  closedObject({
    apiVersion: oneOf(['audit.k8s.io/v1'], 'The API version of the audit policy format.'),
    kind: oneOf(['Policy'], 'The kind of this file; must be Policy.'),
    metadata: optional(Type.Object({}, { additionalProperties: true })),
    ...omissions,
    rules: Type.Array(
      closedObject({
        level: oneOf([...levels], 'The level of detail at which matching requests are recorded.'),
        users: texts('Name of an authenticated user.'),
        userGroups: texts('A group of the authenticated user.'),
        verbs: texts('An API verb to match. For a non-resource URL, this is the HTTP method in lower case.'),
        resources: optional(
          Type.Array(
            closedObject({
              group: optional(text('API group; empty for the core group, * for all.')),
              resources: texts('A resource, such as pods, pods/log, pods/* or */scale.'),
              resourceNames: texts('The name of an object that the rule applies to.'),
            }),
          ),
        ),
        namespaces: texts(
          'A namespace that the rule applies to. An empty string matches cluster-scoped requests.',
        ),
        nonResourceURLs: texts('A non-resource URL path to match. It may end in the wildcard *.'),
        ...omissions,
      }),
      { minItems: 1 },
    ),
  }),
);

/**
 * Parses and validates an audit policy. `file` is the file name used in error messages. Throws ApiError
 * BadRequest with the path of each invalid field.
 */
export async function parseAuditPolicy(content: string, file: string): Promise<AuditPolicy> {
  const { default: yaml } = await import('yaml');
  let value: unknown;
  try {
    value = yaml.parse(content);
  } catch (error) {
    throw new ApiError('BadRequest', `${file} is not valid YAML: ${firstLineOf(error)}`);
  }
  if (!isJsonObject(value))
    throw new ApiError('BadRequest', `${file} must contain a Policy object (apiVersion audit.k8s.io/v1)`);
  const causes: Cause[] = [
    ...schema
      .unknownFields(value as AnyObject)
      .map(({ path }) => ({ field: path, message: 'unknown field' })),
    ...schema.validate(value as AnyObject),
  ];
  const policy = value as unknown as AuditPolicy;
  if (causes.length === 0)
    causes.push(...policy.rules.flatMap((rule, at) => ruleCauses(rule, `rules[${at}]`)));
  if (causes.length === 0) return policy;
  const problems = causes.map(({ field, message }) => `${field}: ${message}`);
  throw new ApiError('BadRequest', `${file}: ${problems.join('; ')}`);
}

function ruleCauses(
  { resources = [], namespaces = [], nonResourceURLs = [] }: AuditRule,
  at: string,
): Cause[] {
  return [
    ...causeIf(
      `${at}.nonResourceURLs`,
      nonResourceURLs.length > 0 &&
        resources.length + namespaces.length > 0 &&
        'cannot be combined with resources or namespaces; write two rules',
    ),
    ...nonResourceURLs.flatMap((url, index) =>
      causeIf(
        `${at}.nonResourceURLs[${index}]`,
        !/^(\/[^*]*\*?|\*)$/.test(url) &&
          `${JSON.stringify(url)} must begin with "/" and may contain "*" only as its last character`,
      ),
    ),
    ...resources.flatMap(({ group = '', resources: listed = [], resourceNames = [] }, index) => [
      ...causeIf(
        `${at}.resources[${index}].group`,
        !['', '*'].includes(group) &&
          dnsSubdomainError(group) !== undefined &&
          `${JSON.stringify(group)} must be an API group without a version, such as apps`,
      ),
      ...causeIf(
        `${at}.resources[${index}].resourceNames`,
        resourceNames.length > 0 && listed.length === 0 && 'requires at least one entry in resources',
      ),
    ]),
  ];
}
