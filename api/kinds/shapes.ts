/**
 * Schema building blocks that the kinds share. Object schemas are closed (`additionalProperties: false`), so
 * an unknown field causes an error that names the field. The schemas of quantities and durations have a
 * `format` keyword that the API server's validator recognizes.
 */
import Type, { type TOptional, type TSchema, type TString } from 'typebox';
import type { Condition } from '../meta/conditions.ts';
import type { ObjectMeta } from '../meta/object-meta.ts';
import { apiVersionOf, type KindNames } from './names.ts';

type Properties = Record<string, TSchema>;

export function closedObject<P extends Properties>(properties: P) {
  return Type.Object(properties, { additionalProperties: false });
}

/** Returns the schema of a closed object that has a description of its own, besides those of its fields. */
export function describedObject<P extends Properties>(description: string, properties: P) {
  return Type.Object(properties, { additionalProperties: false, description });
}

/**
 * Gives a field a default that the server fills in. The field is optional in requests, but always present in
 * the stored object's type.
 */
export function withDefault<S extends TSchema>(schema: S, value: unknown): S {
  return Type.Optional({ ...schema, default: value }) as S;
}

/**
 * Marks a field whose default is computed from other fields, by the kind's defaulting code. The field is
 * optional in requests, but always present in stored objects.
 */
export function withComputedDefault<S extends TSchema>(schema: S): S {
  return Type.Optional(schema) as S;
}

export function optional<S extends TSchema>(schema: S): TOptional<S> {
  return Type.Optional(schema) as TOptional<S>;
}

/** A schema key for the words that follow "must be" when a value has the wrong type or does not match the pattern. */
export const expectedValue = Symbol('description of the valid values');

/** A pattern needs `expected`, so that no user has to read a regular expression in an error. */
type TextOptions = { minLength?: number; maxLength?: number; enum?: string[] } & (
  | { pattern?: never; expected?: string }
  | { pattern: string; expected: string }
);

export function text(description: string, { expected, ...options }: TextOptions = {}): TString {
  const schema = Type.String({ description, ...options });
  return expected === undefined ? schema : Object.assign(schema, { [expectedValue]: expected });
}

/** Returns the schema of a duration. The kind validates the text, with `durationError`. */
export const durationText = (description: string): TString =>
  text(description, { expected: 'a duration with a unit, such as 90s, 5m or 1h30m' });

/**
 * Returns the schema of a template's labels and annotations. `what` names the objects created from the
 * template.
 */
export const templateMetadata = (what: string) =>
  withDefault(
    describedObject(`The labels and annotations of each ${what}.`, {
      labels: optional(stringMap(`The labels to set on every ${what} that is created from this template.`)),
      annotations: optional(
        stringMap(`The annotations to set on every ${what} that is created from this template.`),
      ),
    }),
    {},
  );

export const count = (description: string, options: { minimum?: number; maximum?: number } = {}) =>
  Type.Integer({ description, minimum: 0, maximum: 2147483647, ...options });

export const flag = (description: string) => Type.Boolean({ description });

/**
 * A schema key that says whether leaving a field unset is the same as setting it to an empty value. The key
 * is needed because many typed clients cannot tell the two apart. It has two values:
 * - `empty`: unset is the same as false, '', or an empty list or map.
 * - `other`: unset differs from empty.
 *
 * The default is `other` for numbers, and `empty` for all other types.
 */
export const absentMeans = Symbol('meaning of an unset field');

/** A schema key for a field that holds a user's JSON value, in which `null` is data and does not mean "unset". */
export const keepsNulls = Symbol('null is a value');

export const keepingNulls = <S extends object>(schema: S): S => ({ ...schema, [keepsNulls]: true });

/** Marks a field for which unset and empty mean different things. */
export const unsetDiffersFromEmpty = <S extends TSchema>(schema: S): S => ({
  ...schema,
  [absentMeans]: 'other',
});

/** Returns the schema of an optional boolean field for which unset and `false` mean different things. */
export const choice = (description: string) => unsetDiffersFromEmpty(flag(description));

/** A schema key for advice that the API server appends when a value has the wrong type or is not in the enum. */
export const errorHint = Symbol('advice on an invalid value');

export const withErrorHint = <S extends TSchema>(schema: S, hint: string): S => ({
  ...schema,
  [errorHint]: hint,
});

/** Returns the schema of a string enum. */
export const oneOf = <const W extends readonly string[]>(words: W, description: string) =>
  Type.Unsafe<W[number]>(Type.String({ enum: [...words], description }));

const quantityValue = {
  anyOf: [{ type: 'string' }, { type: 'number' }],
  format: 'quantity',
  'x-kubernetes-int-or-string': true,
};

/**
 * Returns the schema of a resource quantity. Requests may give a string or a number; the value is stored as a
 * canonical string.
 */
export const quantity = (description: string) => Type.Unsafe<string>({ ...quantityValue, description });

/** Returns the schema of a map with any keys. `values` is the schema of each value, whose type is `V`. */
export const mapOf = <V>(values: object | true, description: string) =>
  Type.Unsafe<Record<string, V>>({ type: 'object', additionalProperties: values, description });

export const quantities = (description: string) => mapOf<string>(quantityValue, description);

/** Returns the schema of an integer or a percentage such as "25%". */
export const intOrPercent = (description: string) =>
  Type.Unsafe<number | string>({
    anyOf: [
      { type: 'integer', minimum: 0, maximum: 2147483647 },
      { type: 'string', pattern: '^[0-9]{1,3}%$' },
    ],
    'x-kubernetes-int-or-string': true,
    description,
  });

export const stringMap = (description: string) => mapOf<string>({ type: 'string', default: '' }, description);

/**
 * Marks an object schema as atomic, so that server-side apply replaces the object as a whole. Use it if
 * merging fields from two field managers would give a meaningless value.
 */
export const atomic = <S extends object>(schema: S): S => ({ ...schema, 'x-kubernetes-map-type': 'atomic' });

/** Returns the schema of an object that is both closed and atomic, such as a reference to another object. */
export const atomicObject: typeof closedObject = (properties) => atomic(closedObject(properties));

/**
 * Returns the schema extensions that tell kubectl and the API server (api/server/schema/merge-keys.ts) how to
 * merge a list in a strategic merge patch.
 */
export const mergedBy = (key: string | false | undefined) =>
  !key ? {} : { 'x-kubernetes-patch-strategy': 'merge', 'x-kubernetes-patch-merge-key': key };

interface ListOptions {
  minItems?: number;
  maxItems?: number;
  /** The fields that identify an item, so that server-side apply can track ownership per item. */
  mapKeys?: string[];
  /**
   * The name of the field by which a strategic merge patch matches up list items, such as `name` for
   * containers. Defaults to the first of `mapKeys`. Pass `false` instead of a name to make a patch replace
   * the whole list.
   */
  mergeKey?: string | false;
}

export const list = <S extends TSchema>(item: S, description: string, options: ListOptions = {}) => {
  const { mapKeys, mergeKey = mapKeys?.[0], ...rest } = options;
  const listType = mapKeys
    ? { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': mapKeys }
    : { 'x-kubernetes-list-type': 'atomic' };
  return Type.Array(item, { description, maxItems: 1000, ...rest, ...listType, ...mergedBy(mergeKey) });
};

export const protocolField = withDefault(oneOf(['TCP', 'UDP', 'SCTP'], 'Transport protocol.'), 'TCP');

/**
 * Returns the schema for a free-form object. Gantry does not interpret such an object, but stores it
 * unchanged for Kubernetes clients.
 */
export const opaqueObject = (description: string) => mapOf<unknown>(true, description);

export const time = (description: string) => Type.String({ format: 'date-time', description });

const ownerReferenceShape = atomicObject({
  apiVersion: { ...text('The API version of the owner.'), default: '' },
  kind: { ...text('The kind of the owner.'), default: '' },
  name: { ...text('The name of the owner.'), default: '' },
  uid: { ...text('The UID of the owner.'), default: '' },
  controller: optional(flag('Whether this owner is the controller that manages the object.')),
  blockOwnerDeletion: optional(flag('If true, a foreground deletion of the owner waits for this object.')),
});

/** The schema of a reference to another object, used in events and elsewhere. */
export const objectReferenceShape = atomicObject({
  apiVersion: optional(Type.String()),
  kind: optional(Type.String()),
  namespace: optional(Type.String()),
  name: optional(Type.String()),
  uid: optional(Type.String()),
  resourceVersion: optional(Type.String()),
  fieldPath: optional(Type.String()),
});

/**
 * The schema of ObjectMeta. Names, labels and server-managed fields are validated by the API server's code,
 * not by this schema.
 */
export const objectMetaShape = Type.Unsafe<ObjectMeta>(
  describedObject("Standard object's metadata.", {
    name: optional(text('The name of the object, unique within its namespace (or the cluster). Immutable.')),
    generateName: optional(text('A prefix from which the server generates a unique name if name is unset.')),
    namespace: optional(text('The namespace of the object. Defaults to "default".')),
    uid: optional(text('The unique identifier of the object, which is never reused. Set by the server.')),
    resourceVersion: optional(
      text(
        'An opaque value that changes whenever the object changes. If an update specifies it, the update fails unless it matches the stored object.',
      ),
    ),
    generation: optional(
      Type.Integer({
        description: 'A counter that increases with every change of the spec. Set by the server.',
      }),
    ),
    creationTimestamp: optional(
      Type.Unsafe<string>({
        anyOf: [{ type: 'string' }, { type: 'null' }],
        description: 'CreationTimestamp is a timestamp that the server sets when it creates the object.',
      }),
    ),
    deletionTimestamp: optional(
      Type.Unsafe<string>({
        anyOf: [{ type: 'string', format: 'date-time' }, { type: 'null' }],
        description: 'When deletion of the object was requested. Set by the server.',
      }),
    ),
    deletionGracePeriodSeconds: optional(
      Type.Integer({
        description: 'The number of seconds allowed for graceful termination. Set by the server.',
      }),
    ),
    labels: optional(stringMap('Key-value pairs that are used to organize and select objects.')),
    annotations: optional(
      stringMap(
        'Key-value pairs with arbitrary metadata for tools and people. Unlike labels, they cannot be used in selectors.',
      ),
    ),
    ownerReferences: optional(
      list(
        ownerReferenceShape,
        'The owners of this object. It is garbage collected once all of them are deleted.',
        {
          mapKeys: ['uid'],
        },
      ),
    ),
    finalizers: optional(
      Type.Unsafe<string[]>({
        type: 'array',
        items: { type: 'string' },
        maxItems: 100,
        'x-kubernetes-list-type': 'set',
        'x-kubernetes-patch-strategy': 'merge',
        description:
          'Cleanup steps that must finish before the object is removed. Each controller removes its own entry.',
      }),
    ),
    managedFields: optional(
      Type.Unsafe<NonNullable<ObjectMeta['managedFields']>>({
        type: 'array',
        items: { type: 'object', additionalProperties: true },
        description: 'Records which field manager set each field of the object. Set by the server.',
      }),
    ),
    selfLink: optional(text('Deprecated; not used.')),
  }),
);

export const conditionsShape = Type.Unsafe<Condition[]>(
  list(
    closedObject({
      type: withDefault(text('The type of the condition, in CamelCase.'), ''),
      status: withDefault(
        oneOf(['True', 'False', 'Unknown', ''], 'The status of the condition: True, False or Unknown.'),
        '',
      ),
      lastTransitionTime: optional(time('When the status of the condition last changed.')),
      lastHeartbeatTime: optional(time('When the condition was last checked.')),
      lastProbeTime: optional(
        time('When the condition was last checked. Used by pods and PersistentVolumeClaims.'),
      ),
      reason: optional(text('A machine-readable reason for the status, as one CamelCase word.')),
      message: optional(text('A human-readable explanation of the status.')),
      observedGeneration: optional(
        Type.Integer({ description: 'The metadata.generation that the condition is based on.' }),
      ),
    }),
    "The latest observations of the object's state.",
    { mapKeys: ['type'] },
  ),
);

/** Returns the schema of a whole object: apiVersion, kind and metadata, plus the kind's own fields. */
export function objectShape<P extends Properties>(kindNames: KindNames, description: string, properties: P) {
  return describedObject(description, {
    apiVersion: Type.Unsafe<string>({
      type: 'string',
      enum: [apiVersionOf(kindNames)],
      description: 'The API group and version of this object.',
    }),
    kind: Type.Unsafe<string>({
      type: 'string',
      enum: [kindNames.kind],
      description: 'The kind of this object.',
    }),
    metadata: objectMetaShape,
    ...properties,
  });
}

export const labelSelectorShape = atomic(
  describedObject(
    'A label selector. An object matches if it satisfies both matchLabels and matchExpressions.',
    {
      matchLabels: optional(stringMap('Labels that an object must have, with exactly these values.')),
      matchExpressions: optional(
        list(
          closedObject({
            key: text('The label key that the requirement applies to.'),
            operator: oneOf(
              ['In', 'NotIn', 'Exists', 'DoesNotExist'],
              "The operator that is applied to the label: In and NotIn compare the label's value with `values`; Exists and DoesNotExist check whether the label is set.",
            ),
            values: optional(
              Type.Array(Type.String(), { description: 'The label values, for the operators In and NotIn.' }),
            ),
          }),
          'A list of label requirements. An object matches only if its labels satisfy all of them.',
        ),
      ),
    },
  ),
);
