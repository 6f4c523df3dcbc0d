/**
 * Schemas and validation for the downward API, which exposes a task's own fields and its containers'
 * resources as environment variables or files.
 */
import Type, { type Static } from 'typebox';
import { qualifiedNameError } from '../../meta/names.ts';
import { type Message, type Messages, type Rule, rules } from '../field-rules.ts';
import { atomic, closedObject, describedObject, list, optional, quantity, text } from '../shapes.ts';
import { positive } from '../value-rules.ts';

export const fieldRefShape = atomic(
  describedObject('Selects a field of the task.', {
    apiVersion: optional(text('Accepted for compatibility with Kubernetes, and ignored.')),
    fieldPath: text(
      "The field to expose: metadata.name, metadata.namespace, metadata.uid, metadata.labels['…'], metadata.annotations['…'], spec.nodeName, spec.serviceAccountName, status.hostIP, status.hostIPs, status.podIP or status.podIPs. Volumes also support all of metadata.labels or metadata.annotations.",
    ),
  }),
);

export const resourceFieldRefShape = atomic(
  describedObject(
    'Selects a resource request or limit of a container. If the container does not set the selected limit, the value is the amount of that resource on the node.',
    {
      containerName: optional(
        text(
          'The container whose resources to expose. Required in a volume. For an environment variable, defaults to the container that defines the variable.',
        ),
      ),
      resource: text(
        'The resource to expose: requests.cpu, limits.cpu, requests.memory, limits.memory, requests.ephemeral-storage or limits.ephemeral-storage.',
      ),
      divisor: optional(
        quantity('The unit of the exposed value. The amount is divided by it and rounded up. Defaults to 1.'),
      ),
    },
  ),
);

export const downwardItemsShape = list(
  closedObject({
    path: text('The path of the file, relative to the mount point.'),
    fieldRef: optional(fieldRefShape),
    resourceFieldRef: optional(resourceFieldRefShape),
    mode: optional(
      Type.Integer({ minimum: 0, maximum: 0o777, description: 'The permission bits of the file.' }),
    ),
  }),
  'The files to create, and the field or resource that each one contains.',
);

export type FieldRef = Static<typeof fieldRefShape>;
export type ResourceFieldRef = Static<typeof resourceFieldRefShape>;
export type DownwardItem = Static<typeof downwardItemsShape>[number];

const plainFields = [
  'metadata.name',
  'metadata.namespace',
  'metadata.uid',
  'spec.nodeName',
  'spec.serviceAccountName',
  'status.hostIP',
  'status.hostIPs',
  'status.podIP',
  'status.podIPs',
];
const wholeMaps = ['metadata.labels', 'metadata.annotations'];
const resources = ['cpu', 'memory', 'ephemeral-storage'].flatMap((name) => [
  `requests.${name}`,
  `limits.${name}`,
]);

const referenceRules = (fields: readonly string[]): Rule<DownwardItem> => ({
  fieldRef: {
    fieldPath: (path: string) => {
      const key = /^metadata\.(?:labels|annotations)\['([^']+)'\]$/.exec(path)?.[1];
      if (key === undefined ? fields.includes(path) : !qualifiedNameError(key)) return undefined;
      return `${JSON.stringify(path)} is not a supported field; use one of ${fields.join(', ')}, metadata.labels['…'], metadata.annotations['…']`;
    },
  },
  resourceFieldRef: {
    resource: (name: string) => !resources.includes(name) && `must be one of ${resources.join(', ')}`,
    divisor: positive,
  },
});

/** The rules for `fieldRef` and `resourceFieldRef` in an environment variable. */
export const variableReferenceRules: Rule<DownwardItem> = referenceRules(plainFields);

export const singleReference = ({ fieldRef, resourceFieldRef }: DownwardItem): Message =>
  !fieldRef === !resourceFieldRef && 'must specify exactly one of fieldRef and resourceFieldRef';

const namesContainer = ({ containerName }: ResourceFieldRef): Messages => ({
  containerName:
    containerName === undefined &&
    'Required value: must be specified when resourceFieldRef is used in a volume, because a volume is not tied to one container',
});

/** The caller validates the file paths. */
export const validateDownwardItems = rules<DownwardItem[]>({
  '[]': [
    singleReference,
    referenceRules([...plainFields, ...wholeMaps]),
    { resourceFieldRef: namesContainer },
  ],
});
