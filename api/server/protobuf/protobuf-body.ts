/**
 * Decodes request bodies in Kubernetes' protobuf encoding. kubectl 1.32 and later, and Go controllers, use it
 * for built-in kinds and do not fall back to JSON. Bodies are converted to JSON here, so the rest of the
 * server never sees protobuf.
 *
 * A body is `k8s\0` followed by a runtime.Unknown that wraps the object. protobuf-messages.ts defines the
 * message fields. Unknown fields are rejected, so that no data is silently dropped.
 */

import { messageOf } from '../../../lib/errors.ts';
import type { JsonObject } from '../../../lib/json.ts';
import { kindMessages } from '../../kinds/protobuf/message-schema.ts';
import { type FieldRule, readMessages, type ScalarType } from '../../kinds/protobuf/notation.ts';
import { ApiError } from '../../meta/api-error.ts';
import { microTimestamp, timestamp } from '../../meta/object-meta.ts';
import { type ReadField, readMessage } from '../../meta/protobuf-wire.ts';
import { decodeJson } from '../http/decode-body.ts';
import { protobufMessages } from './protobuf-messages.ts';

export const protobufMediaType = 'application/vnd.kubernetes.protobuf';

/** The kinds that can be decoded from protobuf, by apiVersion. */
export const rootKinds: Readonly<Record<string, readonly string[]>> = {
  v1: [
    'Binding',
    'Pod',
    'Node',
    'Namespace',
    'Event',
    'Service',
    'ConfigMap',
    'Secret',
    'ServiceAccount',
    'PersistentVolumeClaim',
    'PersistentVolume',
    'Endpoints',
    'ResourceQuota',
    'LimitRange',
    'ReplicationController',
    'PodTemplate',
  ],
  'coordination.k8s.io/v1': ['Lease'],
  'events.k8s.io/v1': ['Event'],
  'storage.k8s.io/v1': [
    'StorageClass',
    'CSINode',
    'CSIDriver',
    'VolumeAttachment',
    'CSIStorageCapacity',
    'VolumeAttributesClass',
  ],
  'networking.k8s.io/v1': ['Ingress', 'IngressClass', 'NetworkPolicy', 'ServiceCIDR', 'IPAddress'],
  'autoscaling/v1': ['HorizontalPodAutoscaler', 'Scale'],
  'autoscaling/v2': ['HorizontalPodAutoscaler'],
  'node.k8s.io/v1': ['RuntimeClass'],
  'resource.k8s.io/v1': ['ResourceClaim', 'ResourceClaimTemplate', 'ResourceSlice', 'DeviceClass'],
  'flowcontrol.apiserver.k8s.io/v1': ['FlowSchema', 'PriorityLevelConfiguration'],
  'certificates.k8s.io/v1': ['CertificateSigningRequest'],
  'discovery.k8s.io/v1': ['EndpointSlice'],
  'apps/v1': ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'ControllerRevision'],
  'batch/v1': ['Job', 'CronJob'],
  'policy/v1': ['Eviction', 'PodDisruptionBudget'],
  'scheduling.k8s.io/v1': ['PriorityClass'],
  'rbac.authorization.k8s.io/v1': ['Role', 'ClusterRole', 'RoleBinding', 'ClusterRoleBinding'],
  'apiregistration.k8s.io/v1': ['APIService'],
  'admissionregistration.k8s.io/v1': [
    'MutatingWebhookConfiguration',
    'ValidatingWebhookConfiguration',
    'ValidatingAdmissionPolicy',
    'ValidatingAdmissionPolicyBinding',
  ],
  'authentication.k8s.io/v1': ['TokenRequest', 'TokenReview', 'SelfSubjectReview'],
  'authorization.k8s.io/v1': [
    'SelfSubjectAccessReview',
    'SelfSubjectRulesReview',
    'SubjectAccessReview',
    'LocalSubjectAccessReview',
  ],
};
/**
 * DeleteOptions is accepted in any apiVersion, because clients use the apiVersion of the object being
 * deleted.
 */
const deleteOptions = 'DeleteOptions';

/**
 * Maps an apiVersion and kind to the name of its protobuf message. Only kinds whose message has a different
 * name than the kind are listed.
 */
const messageNames: Readonly<Record<string, string>> = {
  'events.k8s.io/v1 Event': 'NewerEvent',
  'autoscaling/v1 HorizontalPodAutoscaler': 'OlderAutoscaler',
  'authorization.k8s.io/v1 LocalSubjectAccessReview': 'SubjectAccessReview',
};

export function messageNameOf(apiVersion: string, kind: string): string {
  return messageNames[`${apiVersion} ${kind}`] ?? kind;
}

export const schema = readMessages(protobufMessages + kindMessages);
const magic = Buffer.from('k8s\0');

/**
 * Decodes a protobuf body to the equivalent JSON object. Throws ApiError BadRequest or UnsupportedMediaType.
 */
export function decodeProtobuf(body: Buffer): JsonObject {
  if (!body.subarray(0, magic.length).equals(magic))
    throw new ApiError('BadRequest', 'the request body does not start with the Kubernetes protobuf prefix');
  const envelope = readMessage(body.subarray(magic.length));
  const typeMeta = readMessage(bytesAt(envelope, 1));
  const apiVersion = textOf(bytesAt(typeMeta, 1));
  const kind = textOf(bytesAt(typeMeta, 2));
  const kinds = Object.hasOwn(rootKinds, apiVersion) ? rootKinds[apiVersion] : undefined;
  if (!kinds?.includes(kind) && kind !== deleteOptions) {
    throw new ApiError(
      'UnsupportedMediaType',
      `a ${apiVersion.slice(0, 200)} ${kind.slice(0, 200)} cannot be sent as ${protobufMediaType} - accepted media types include: application/json`,
    );
  }
  return { apiVersion, kind, ...objectFrom(messageNameOf(apiVersion, kind), bytesAt(envelope, 2)) };
}

function bytesAt(fields: readonly ReadField[], number: number): Buffer {
  const value = fields.find((field) => field.number === number)?.value;
  return Buffer.isBuffer(value) ? value : Buffer.alloc(0);
}

function objectFrom(message: string, bytes: Buffer): JsonObject {
  const object: JsonObject = {};
  for (const { number, value } of readMessage(bytes)) {
    const rule = schema.get(message)?.get(number);
    if (rule) addField(object, rule, value);
    // Ignore unknown fields that are empty, because Go encodes an unset struct as an empty message.
    else if (value.toString() !== '') throw unknownField(message, number);
  }
  return object;
}

function unknownField(message: string, number: number): ApiError {
  return new ApiError(
    'BadRequest',
    `field ${number} of a ${message} is not supported as ${protobufMediaType}: send the object as JSON`,
  );
}

function addField(
  object: JsonObject,
  { name, type, form, isZeroUnset, keepsEmpty }: FieldRule,
  value: bigint | Buffer,
): void {
  if (form === 'ignored') return;
  if (form === 'map') {
    addEntry(object, name, mapEntry(type, value));
    return;
  }
  const json = jsonValue(type, value);
  if (form === 'inlined') Object.assign(object, json);
  else if (form === 'list') listAt(object, name).push(json);
  // Skip empty values, because Go clients encode an unset string as '' and an unset time as an empty message.
  else if (json !== undefined && (json !== '' || keepsEmpty) && !(isZeroUnset && !json)) object[name] = json;
}

function listAt(object: JsonObject, name: string): unknown[] {
  object[name] ??= [];
  return object[name] as unknown[];
}

function jsonValue(type: string, value: bigint | Buffer): unknown {
  if (schema.has(type)) return objectFrom(type, requireBytes(value));
  switch (type as ScalarType) {
    case 'text':
      return textOf(requireBytes(value));
    case 'texts':
      return readMessage(requireBytes(value)).map((item) => textOf(requireBytes(item.value)));
    case 'bytes':
      return requireBytes(value).toString('base64');
    case 'flag':
      return value === 1n;
    case 'number':
      return Number(value);
    case 'quantity':
      return textOf(bytesAt(readMessage(requireBytes(value)), 1));
    case 'json':
      return jsonOf(bytesAt(readMessage(requireBytes(value)), 1));
    case 'time':
      return timeOf(requireBytes(value));
    case 'microTime':
      return microTimeOf(requireBytes(value));
    case 'intOrText':
      return intOrTextOf(requireBytes(value));
  }
}

function mapEntry(type: string, value: bigint | Buffer): [string, unknown] {
  const fields = readMessage(requireBytes(value));
  return [textOf(bytesAt(fields, 1)), jsonValue(type, bytesAt(fields, 2))];
}

function addEntry(object: JsonObject, name: string, [key, value]: [string, unknown]): void {
  if (key === '__proto__') throw new ApiError('BadRequest', `the field ${name}.__proto__ is not allowed`);
  const map = (object[name] ?? {}) as JsonObject;
  map[key] = value;
  object[name] = map;
}

function requireBytes(value: bigint | Buffer): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw new ApiError('BadRequest', 'the protobuf request body does not match the schema of its kind');
}

function textOf(bytes: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new ApiError('BadRequest', 'the protobuf request body contains a string that is not UTF-8');
  }
}

/** Decodes embedded JSON within the same limits as a JSON body. */
function jsonOf(bytes: Buffer): unknown {
  try {
    return decodeJson(bytes);
  } catch (error) {
    const problem = `the protobuf request body contains invalid JSON in an embedded field (${messageOf(error)})`;
    throw new ApiError('BadRequest', problem);
  }
}

/** Decodes an IntOrString (field 1: type, 0 for an integer or 1 for a string; 2: the integer; 3: the string). */
function intOrTextOf(bytes: Buffer): number | string {
  const fields = readMessage(bytes);
  const numberAt = (wanted: number): number =>
    Number(fields.find(({ number, value }) => number === wanted && typeof value === 'bigint')?.value ?? 0);
  const text = textOf(bytesAt(fields, 3));
  return numberAt(1) === 1 ? text : numberAt(2);
}

/** The valid range of timestamps in seconds since the epoch: from year 1 (Go's zero time) to year 9999. */
const firstSecond = -62_135_596_800n;
const lastSecond = 253_402_300_799n;

/**
 * Decodes a Timestamp (field 1: seconds; 2: nanoseconds) to milliseconds since the epoch. Returns undefined
 * if it is unset.
 */
function epochMsOf(bytes: Buffer): number | undefined {
  const fields = readMessage(bytes);
  const written = fields.find(({ number }) => number === 1)?.value;
  const nanos = fields.find(({ number }) => number === 2)?.value;
  if (typeof written !== 'bigint') return undefined;
  const seconds = BigInt.asIntN(64, written);
  if (seconds === 0n || seconds <= firstSecond || seconds > lastSecond) return undefined;
  return Number(seconds) * 1000 + (typeof nanos === 'bigint' ? Number(nanos % 1_000_000_000n) / 1e6 : 0);
}

function timeOf(bytes: Buffer): string | undefined {
  const epochMs = epochMsOf(bytes);
  return epochMs === undefined ? undefined : timestamp(epochMs);
}

function microTimeOf(bytes: Buffer): string | undefined {
  const epochMs = epochMsOf(bytes);
  return epochMs === undefined ? undefined : microTimestamp(epochMs);
}
