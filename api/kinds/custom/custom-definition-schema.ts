/** The schema of CustomResourceDefinition, and the types derived from it. */

import type { Static } from 'typebox';
import Type from 'typebox';
import { anyConditionsShape, exactText, knownFields, replacedByPatch } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  closedObject,
  describedObject,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { clientConfigShape } from './client-config.ts';
import { type CustomSchema, keywordsShape } from './custom-schema.ts';

const texts = (description: string) =>
  Type.Array(Type.String(), { description, maxItems: 100, 'x-kubernetes-list-type': 'atomic' });

const namesShape = closedObject({
  plural: text('The plural name, used in API paths.'),
  kind: text('Name of the kind, in CamelCase.'),
  singular: optional(text('The singular name. Defaults to the kind in lower case.')),
  shortNames: optional(texts('Short aliases for the resource, for use in commands such as kubectl get.')),
  categories: optional(texts('The categories that the resource belongs to, such as all.')),
  listKind: optional(text('The kind of a list of these objects. Defaults to <kind>List.')),
});

const columnShape = closedObject({
  name: text('Heading.'),
  type: oneOf(
    ['string', 'integer', 'number', 'boolean', 'date'],
    'The data type of the values in the column.',
  ),
  jsonPath: text('The JSON path of the column value, such as .spec.replicas.'),
  description: optional(text('A description of the column.')),
  format: optional(
    text('An OpenAPI format.', {
      enum: ['byte', 'date', 'date-time', 'double', 'float', 'int32', 'int64', 'password'],
    }),
  ),
  priority: optional(
    Type.Integer({ description: 'Columns with priority 0 are always shown; others only in wide output.' }),
  ),
});

const subresourcesShape = closedObject({
  status: optional(
    describedObject(
      'Enables the /status subresource, so that status is updated separately from the rest of the object.',
      {},
    ),
  ),
  scale: optional(
    describedObject('Enables the /scale subresource, which kubectl scale uses.', {
      specReplicasPath: text('The JSON path of the desired replica count, under .spec.'),
      statusReplicasPath: text('The JSON path of the observed replica count, under .status.'),
      labelSelectorPath: optional(
        text('The JSON path of the field that holds the label selector as a string.'),
      ),
    }),
  ),
});

const versionShape = closedObject({
  name: text('The version name, such as v1 or v1beta1.'),
  served: withDefault(flag('Whether the API serves this version.'), false),
  storage: withDefault(
    flag('Whether objects are stored in this version. Exactly one version must set this.'),
    false,
  ),
  deprecated: optional(flag('Whether this version is deprecated.')),
  deprecationWarning: optional(exactText('The warning for clients that use this deprecated version.')),
  schema: describedObject('The schema used to validate objects of this version.', {
    openAPIV3Schema: Object.assign(
      Type.Unsafe<CustomSchema>({
        type: 'object',
        additionalProperties: true,
        description: 'The structural schema of the kind.',
      }),
      { [knownFields]: keywordsShape() } as object,
    ),
  }),
  subresources: optional(subresourcesShape),
  additionalPrinterColumns: optional(
    list(columnShape, 'Additional columns in table output, shown after the name.'),
  ),
  selectableFields: optional(
    list(
      closedObject({ jsonPath: text('The JSON path of the field, such as .spec.color.') }),
      'The fields that can be used in field selectors.',
    ),
  ),
});

export const definitionShape = objectShape(
  names.CustomResourceDefinition,
  'A CustomResourceDefinition adds a user-defined resource type to the API.',
  {
    spec: describedObject('The names, scope and versions of the custom resource.', {
      group: text('API group, such as example.com.'),
      names: namesShape,
      scope: oneOf(['Namespaced', 'Cluster'], 'Whether objects are namespaced or cluster-scoped.'),
      versions: list(versionShape, 'The API versions of the custom resource, each with its schema.', {
        minItems: 1,
        maxItems: 50,
      }),
      conversion: withDefault(
        closedObject({
          strategy: oneOf(
            ['None', 'Webhook'],
            'How to convert between versions. None changes only apiVersion; Webhook calls a conversion webhook.',
          ),
          webhook: optional(
            describedObject('The conversion webhook.', {
              clientConfig: optional(clientConfigShape),
              conversionReviewVersions: withDefault(
                texts('The ConversionReview versions that the webhook accepts: v1 or v1beta1.'),
                [],
              ),
            }),
          ),
        }),
        { strategy: 'None' },
      ),
      preserveUnknownFields: optional(
        flag('Must be false. Use x-kubernetes-preserve-unknown-fields in the schema instead.'),
      ),
    }),
    status: optional(
      describedObject('The observed state of the CustomResourceDefinition. Set by the API server.', {
        acceptedNames: optional(Type.Partial(namesShape, { additionalProperties: false })),
        conditions: optional(replacedByPatch(anyConditionsShape)),
        storedVersions: optional(texts('Versions that objects have been stored in.')),
      }),
    ),
  },
);

export type CustomResourceDefinition = Static<typeof definitionShape>;
export type CustomVersion = CustomResourceDefinition['spec']['versions'][number];
export type CustomNames = CustomResourceDefinition['spec']['names'];
