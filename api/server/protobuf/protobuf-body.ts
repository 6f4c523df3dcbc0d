/**
 * Decodes request bodies in Kubernetes' protobuf encoding. kubectl 1.32 and later, and Go controllers, use it
 * for built-in kinds and do not fall back to JSON. Bodies are converted to JSON here, so the rest of the
 * server never sees protobuf.
 *
 * A body is `k8s\0` followed by a runtime.Unknown that wraps the object. message-table.ts defines the
 * message fields. Unknown fields are rejected, so that no data is silently dropped.
 */

import { isUtf8 } from 'node:buffer';
import { InputBudget, objectLimits } from '../../../lib/bounded-reader.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { JsonObject } from '../../../lib/json.ts';
import type { FieldRule, ScalarType } from '../../kinds/protobuf/notation.ts';
import { ApiError } from '../../meta/api-error.ts';
import { exactInteger } from '../../meta/exact-integers.ts';
import { type ReadField, readMessage } from '../../meta/protobuf-wire.ts';
import { decodeExactJson, maxDepth, requireBoundedDepth, withinBodyLimits } from '../http/decode-body.ts';
import { unionJson, unions } from './definition-messages.ts';
import { messageNameOf, protobufPrefix, schema } from './message-table.ts';
import { type TimeType, timeText } from './times.ts';

export const protobufMediaType = 'application/vnd.kubernetes.protobuf';

/**
 * DeleteOptions is accepted in any apiVersion, because clients use the apiVersion of the object being
 * deleted.
 */
const deleteOptions = 'DeleteOptions';

/** Go also encodes unset fields, so a body has more values than the object that it stands for. */
const encodedLimits = { ...objectLimits, values: 2 * objectLimits.values };

/** The state that all messages of one body share. */
interface Reading {
  depth: number;
  decoded: InputBudget;
  encoded: InputBudget;
}

/**
 * Decodes a protobuf body to the equivalent JSON object. Throws ApiError BadRequest or UnsupportedMediaType.
 */
export function decodeProtobuf(body: Buffer): JsonObject {
  if (!body.subarray(0, protobufPrefix.length).equals(protobufPrefix))
    throw new ApiError('BadRequest', 'the request body does not start with the Kubernetes protobuf prefix');
  const envelope = readMessage(body.subarray(protobufPrefix.length));
  const typeMeta = readMessage(bytesAt(envelope, 1));
  const apiVersion = textOf(bytesAt(typeMeta, 1));
  const kind = textOf(bytesAt(typeMeta, 2));
  const message = kind === deleteOptions ? kind : messageNameOf(apiVersion, kind);
  if (!message) {
    throw new ApiError(
      'UnsupportedMediaType',
      `a ${apiVersion.slice(0, 200)} ${kind.slice(0, 200)} cannot be sent as ${protobufMediaType} - accepted media types include: application/json`,
    );
  }
  const reading = { depth: 0, decoded: new InputBudget(), encoded: new InputBudget(encodedLimits) };
  const fields = withinBodyLimits(() => objectFrom(message, bytesAt(envelope, 2), reading));
  const object = { apiVersion, kind, ...fields };
  requireBoundedDepth(object);
  return object;
}

function bytesAt(fields: readonly ReadField[], number: number): Buffer {
  const value = fields.find((field) => field.number === number)?.value;
  return Buffer.isBuffer(value) ? value : Buffer.alloc(0);
}

function fieldsOf(message: bigint | Buffer, { encoded }: Reading): ReadField[] {
  const fields = readMessage(requireBytes(message));
  encoded.count(fields.length);
  return fields;
}

function objectFrom(message: string, bytes: Buffer, reading: Reading): JsonObject {
  // The schemas in a CustomResourceDefinition can nest without end. A level of JSON takes at most two messages.
  if (++reading.depth > 2 * maxDepth)
    throw new ApiError('BadRequest', 'the protobuf request body is nested too deeply');
  const object: JsonObject = {};
  for (const { number, value } of fieldsOf(bytes, reading)) {
    const rule = schema.get(message)?.get(number);
    if (rule) addField(object, rule, value, reading);
    // Ignore unknown fields that are empty, because Go encodes an unset struct as an empty message.
    else if (value.toString() !== '') throw unknownField(message, number);
  }
  reading.depth--;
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
  { name, type, form, isZeroUnset }: FieldRule,
  value: bigint | Buffer,
  reading: Reading,
): void {
  if (form === 'ignored') return;
  if (form === 'map') {
    reading.decoded.count(1, 1);
    addEntry(object, name, mapEntry(type, value, reading));
    return;
  }
  const json = jsonValue(type, value, reading);
  // Skip empty values, because Go clients encode an unset string as '' and an unset time as an empty message.
  if (form !== 'list' && (json === undefined || (isZeroUnset && !json))) return;
  reading.decoded.count(1, form === 'list' || form === 'inlined' ? 0 : 1);
  if (form === 'inlined') Object.assign(object, json);
  else if (form === 'list') listAt(object, name).push(json);
  else object[name] = json;
}

function listAt(object: JsonObject, name: string): unknown[] {
  object[name] ??= [];
  return object[name] as unknown[];
}

function jsonValue(type: string, value: bigint | Buffer, reading: Reading): unknown {
  if (unions.has(type)) return unionJson(objectFrom(type, requireBytes(value), reading));
  if (schema.has(type)) return objectFrom(type, requireBytes(value), reading);
  switch (type as ScalarType) {
    case 'text':
      return textOf(requireBytes(value));
    case 'texts':
      return fieldsOf(value, reading).map((item) => {
        reading.decoded.count(1);
        return textOf(requireBytes(item.value));
      });
    case 'bytes':
      return requireBytes(value).toString('base64');
    case 'flag':
      return value === 1n;
    case 'number':
      return typeof value === 'bigint' ? exactInteger(value) : Number(value);
    case 'float':
      return floatOf(requireBytes(value));
    case 'quantity':
      return textOf(bytesAt(fieldsOf(value, reading), 1));
    case 'json':
      return jsonOf(bytesAt(fieldsOf(value, reading), 1), reading);
    case 'time':
      return timeOf(fieldsOf(value, reading), 'time');
    case 'microTime':
      return timeOf(fieldsOf(value, reading), 'microTime');
    case 'intOrText':
      return intOrTextOf(fieldsOf(value, reading));
  }
}

function mapEntry(type: string, value: bigint | Buffer, reading: Reading): [string, unknown] {
  const fields = fieldsOf(value, reading);
  return [textOf(bytesAt(fields, 1)), jsonValue(type, bytesAt(fields, 2), reading)];
}

function addEntry(object: JsonObject, name: string, [key, value]: [string, unknown]): void {
  if (key === '__proto__') throw new ApiError('BadRequest', `the field ${name}.__proto__ is not allowed`);
  const map = (object[name] ?? {}) as JsonObject;
  map[key] = value;
  object[name] = map;
}

function requireBytes(value: bigint | Buffer): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw mismatch();
}

function mismatch(): ApiError {
  return new ApiError('BadRequest', 'the protobuf request body does not match the schema of its kind');
}

function floatOf(bytes: Buffer): number {
  if (bytes.length !== 8 || !Number.isFinite(bytes.readDoubleLE())) throw mismatch();
  return bytes.readDoubleLE();
}

function textOf(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  throw new ApiError('BadRequest', 'the protobuf request body contains a string that is not UTF-8');
}

function jsonOf(bytes: Buffer, { decoded }: Reading): unknown {
  if (bytes.length === 0) return null;
  decoded.countJson(bytes);
  try {
    // A body cannot be a single string or number, but an embedded value can.
    const values = decodeExactJson(Buffer.concat([Buffer.from('['), bytes, Buffer.from(']')])) as unknown[];
    if (values.length !== 1) throw new Error('it is not one value');
    return values[0];
  } catch (error) {
    const problem = `the protobuf request body contains invalid JSON in an embedded field (${messageOf(error)})`;
    throw new ApiError('BadRequest', problem);
  }
}

/** Decodes an IntOrString (field 1: type, 0 for an integer or 1 for a string; 2: the integer; 3: the string). */
function intOrTextOf(fields: readonly ReadField[]): number | string {
  const numberAt = (wanted: number): number =>
    Number(fields.find(({ number, value }) => number === wanted && typeof value === 'bigint')?.value ?? 0);
  const text = textOf(bytesAt(fields, 3));
  return numberAt(1) === 1 ? text : numberAt(2);
}

/** Decodes a Timestamp (field 1: seconds; 2: nanoseconds). Returns undefined if it is unset. */
function timeOf(fields: readonly ReadField[], type: TimeType): string | undefined {
  const seconds = fields.find(({ number }) => number === 1)?.value;
  const nanos = fields.find(({ number }) => number === 2)?.value;
  if (typeof seconds !== 'bigint') return undefined;
  const micros = typeof nanos === 'bigint' && nanos > 0n ? Number((nanos / 1000n) % 1_000_000n) : 0;
  return timeText({ seconds: Number(seconds), micros }, type);
}
