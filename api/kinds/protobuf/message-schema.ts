/** Derives the schema of a kind from its protobuf message definitions (notation.ts). */

import Type, { type TSchema } from 'typebox';
import { anyConditionsShape, asSet, exactText, replacedByPatch } from '../kubernetes-shapes.ts';
import type { KindNames } from '../names.ts';
import {
  atomic,
  closedObject,
  list,
  objectMetaShape,
  objectReferenceShape,
  objectShape,
  opaqueObject,
  optional,
  quantities,
  quantity,
  stringMap,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';
import { certificatesMessages } from './certificates-messages.ts';
import { devicesMessages } from './devices-messages.ts';
import { flowControlMessages } from './flow-control-messages.ts';
import { limitsMessages } from './limits-messages.ts';
import { networkingMessages } from './networking-messages.ts';
import { type FieldRule, type MessageTable, readMessages, type ScalarType } from './notation.ts';
import { storageMessages } from './storage-messages.ts';

export const kindMessages =
  `${networkingMessages}${storageMessages}${devicesMessages}${flowControlMessages}${certificatesMessages}${limitsMessages}` as const;

const table = readMessages(kindMessages);

const requirementsShape = optional(
  list(
    closedObject({
      key: withDefault(Type.String(), ''),
      operator: withDefault(Type.String(), ''),
      values: optional(Type.Array(Type.String())),
    }),
    'Requirements that must all be met.',
  ),
);
const selectorShape = (fields: Record<string, TSchema>) => atomic(closedObject(fields));
const textFields = (...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, optional(Type.String())]));

/** Predefined schemas for the protobuf messages that several kinds share, such as ObjectMeta. */
const knownShapes: Readonly<Record<string, TSchema>> = {
  ObjectMeta: objectMetaShape,
  LabelSelector: selectorShape({ matchLabels: optional(stringMap('')), matchExpressions: requirementsShape }),
  ObjectReference: objectReferenceShape,
  Condition: (anyConditionsShape as unknown as { items: TSchema }).items,
  NodeSelector: selectorShape({
    nodeSelectorTerms: withDefault(
      list(closedObject({ matchExpressions: requirementsShape, matchFields: requirementsShape }), ''),
      [],
    ),
  }),
  Toleration: closedObject({
    ...textFields('key', 'operator', 'value', 'effect'),
    tolerationSeconds: optional(Type.Integer()),
  }),
  PersistentVolumeSpec: opaqueObject('The specification of a persistent volume.'),
  LocalObjectReference: atomic(closedObject(textFields('name'))),
  SecretReference: atomic(closedObject(textFields('name', 'namespace'))),
  TypedLocalObjectReference: atomic(
    closedObject({ apiGroup: optional(exactText('')), kind: Type.String(), name: Type.String() }),
  ),
};

const scalarShapes: Readonly<Record<ScalarType, TSchema>> = {
  text: Type.String(),
  texts: Type.Array(Type.String()),
  bytes: Type.String({ format: 'byte' }),
  number: Type.Integer(),
  float: Type.Number(),
  flag: Type.Boolean(),
  time: Type.String({ format: 'date-time' }),
  microTime: Type.String({ format: 'date-time' }),
  quantity: quantity('A resource quantity.'),
  intOrText: Type.Unsafe({
    anyOf: [{ type: 'integer' }, { type: 'string' }],
    'x-kubernetes-int-or-string': true,
  }),
  json: atomic(opaqueObject('Arbitrary JSON, interpreted by its consumer.')),
};

/** Builds a kind's schema from its protobuf message. Pass `message` if its name differs from the kind's. */
export function kindShape(kindNames: KindNames, description: string, message = kindNames.kind): TSchema {
  const { metadata: _metadata, status, ...properties } = propertiesOf(message);
  return objectShape(kindNames, description, {
    ...properties,
    ...(status ? { status: withDefault(status, {}) } : {}),
  });
}

/** Builds the schema of the first of the messages, which may refer to the others. */
export function messageShape(notation: string): TSchema {
  const messages = readMessages(notation);
  return closedObject(propertiesOf([...messages.keys()][0]!, messages));
}

function propertiesOf(message: string, messages = table): Record<string, TSchema> {
  return Object.assign(
    {},
    ...[...(messages.get(message)?.values() ?? [])].map((rule) =>
      rule.form === 'inlined'
        ? propertiesOf(rule.type, messages)
        : { [rule.name]: fieldShape(rule, messages, mergeRules[`${message}.${rule.name}`]) },
    ),
  );
}

const zeros: Readonly<Record<string, unknown>> = { text: '', bytes: '', number: 0, quantity: '0' };

type MergeRule = (shape: TSchema) => TSchema;

/** The fields that patches and applies merge otherwise than their type implies. */
const mergeRules: Readonly<Record<string, MergeRule>> = {
  'OlderAutoscalerSpec.scaleTargetRef': atomic,
  'ResourceQuotaSpec.scopeSelector': atomic,
  'IngressServiceBackend.port': atomic,
  'Scheduling.nodeSelector': atomic,
  'CSIDriverSpec.volumeLifecycleModes': asSet,
  'CertificateSigningRequestStatus.conditions': replacedByPatch,
  'ResourceClaimStatus.devices': replacedByPatch,
  'AllocatedDeviceStatus.conditions': replacedByPatch,
};

function fieldShape(rule: FieldRule, messages: MessageTable, merged: MergeRule = (shape) => shape): TSchema {
  const { name, type, form, keys, words, given, isRequired, isPointer } = rule;
  const item = {
    ...(knownShapes[type] ?? scalarShapes[type as ScalarType] ?? closedObject(propertiesOf(type, messages))),
    ...(words && { enum: words }),
  };
  const one = isPointer && type === 'text' ? unsetDiffersFromEmpty(item) : item;
  const shape = merged(
    form === 'list' ? list(one, '', keys ? { mapKeys: keys } : {}) : form === 'map' ? mapOf(type, one) : one,
  );
  if (given !== undefined) return withDefault(shape, type === 'text' ? given : JSON.parse(given));
  if (!isRequired) return name === 'spec' ? withDefault(shape, {}) : optional(shape);
  // Go gives a missing field its zero value, and the rules of the kind decide whether that is valid.
  const zero = form === 'list' ? [] : form === 'map' || messages.has(type) ? {} : zeros[type];
  return zero === undefined || isPointer ? shape : { ...shape, default: zero };
}

function mapOf(type: string, item: TSchema): TSchema {
  if (type === 'text') return stringMap('');
  if (type === 'quantity') return quantities('');
  return Type.Unsafe({ type: 'object', additionalProperties: item });
}
