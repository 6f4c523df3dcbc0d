/**
 * Kubernetes decodes each object of its own kinds into a Go struct and encodes it again, so its JSON has a normal
 * form: some fields are always present, others are dropped if they are zero, and quantities and times have one
 * spelling. Gantry stores objects as they were written, and converts them when it serves them (design 0092).
 *
 * A result shares the unchanged parts with its input, and a dropped field may remain in it with the value
 * undefined. Fields that Kubernetes lacks, and values of the wrong type, stay as they are.
 */
import { copyJson, isJsonObject, type JsonObject, sameJson } from '../../../lib/json.ts';
import { withKubernetesReasons } from '../../kinds/pods/pod-conditions.ts';
import type { FieldRule } from '../../kinds/protobuf/notation.ts';
import { canonicalForm } from '../../meta/quantity.ts';
import { unions } from './definition-messages.ts';
import { messageNameOf, schema } from './message-table.ts';
import { normalTime } from './times.ts';

/** Returns an object of any kind as Kubernetes would serialize it. */
export function normalForm<T extends object>(object: T): T {
  const struct = structFor(object);
  return struct ? (normalStruct(struct, object) as T) : object;
}

/** Like `normalForm`, but a changed result is a deep copy, in which no dropped field remains. */
export function normalCopy<T extends object>(object: T): T {
  const normal = normalForm(object);
  return normal === object ? object : JSON.parse(JSON.stringify(normal));
}

/**
 * Returns `next` with the spelling of `old` wherever both have the same normal form. A client that writes back what it
 * has read therefore changes nothing, and does not start a rollout or violate the immutability of a field.
 */
export function withoutFormChanges<T extends object>(next: T, old: object): T {
  const struct = structFor(next);
  return struct ? (restoredStruct(struct, next as JsonObject, old as JsonObject) as T) : next;
}

/**
 * Removes the nulls, zeros and empty lists that Kubernetes cannot tell from an unset field, so that they get the same
 * defaults and validation. Modifies `object`.
 */
export function dropUnsetFields(object: object): void {
  const struct = structFor(object);
  if (struct) dropUnset(struct, object);
}

interface Field extends Pick<FieldRule, 'name' | 'type' | 'form' | 'isZeroUnset' | 'isAlwaysShown'> {
  /** Set if the type is a message. */
  struct: Struct | undefined;
  /** Whether every value but the zero is normal, as in most fields. */
  isPlain: boolean;
  /** What JSON has if the field is unset. Shared between objects. */
  unset: unknown;
}

/** A message with the fields of the messages that it inlines. */
interface Struct {
  fields: Map<string, Field>;
  alwaysShown: Field[];
}

const structs = new Map<string, Struct>();

function structFor({
  apiVersion = '',
  kind = '',
}: {
  apiVersion?: string;
  kind?: string;
}): Struct | undefined {
  const message = messageNameOf(apiVersion, kind);
  return message === undefined ? undefined : structOf(message);
}

function structOf(message: string): Struct {
  const known = structs.get(message);
  if (known) return known;
  // Register the struct before its fields, because a schema contains schemas.
  const struct: Struct = { fields: new Map(), alwaysShown: [] };
  structs.set(message, struct);
  for (const field of [...fieldsOf(message), ...(message === 'PersistentVolumeClaim' ? claimType : [])]) {
    struct.fields.set(field.name, field);
    if (field.isAlwaysShown) struct.alwaysShown.push(field);
  }
  return struct;
}

/** A StatefulSet's claim templates have these fields in JSON, but not in protobuf. */
const claimType = Object.entries({ apiVersion: 'v1', kind: 'PersistentVolumeClaim' }).map(
  ([name, unset]): Field => ({
    name,
    type: 'text',
    form: 'one',
    isZeroUnset: true,
    isAlwaysShown: true,
    struct: undefined,
    isPlain: true,
    unset,
  }),
);

const zeros: JsonObject = { text: '', number: 0, flag: false, intOrText: 0, quantity: '0' };

function fieldsOf(message: string): Field[] {
  return [...schema.get(message)!.values()].flatMap((rule): Field[] => {
    const { name, form, isZeroUnset, isAlwaysShown, isPointer } = rule;
    if (form === 'ignored') return [];
    if (form === 'inlined') return fieldsOf(rule.type);
    // The only message in a union is the schema.
    const type = unions.has(rule.type) ? 'Schema' : rule.type;
    const struct = schema.has(type) ? structOf(type) : undefined;
    let unset: unknown;
    if (isAlwaysShown && (isPointer || form !== 'one')) unset = null;
    else if (isAlwaysShown) unset = struct ? normalStruct(struct, {}) : (zeros[type] ?? null);
    const isPlain = form === 'one' && ['text', 'number', 'flag'].includes(type);
    return [{ name, type, form, isZeroUnset, isAlwaysShown, struct, isPlain, unset }];
  });
}

function normalStruct({ fields, alwaysShown }: Struct, value: unknown): unknown {
  if (!isJsonObject(value)) return value;
  let result = value;
  for (const name in value) {
    const field = fields.get(name);
    const given = value[name];
    if (!field || (field.isPlain && given)) continue;
    const normal = normalField(field, given);
    if (normal === given) continue;
    if (result === value) result = { ...value };
    result[name] = normal;
  }
  for (const { name, unset } of alwaysShown) {
    if (result[name] !== undefined) continue;
    if (result === value) result = { ...value };
    result[name] = unset;
  }
  return result;
}

function normalField(field: Field, value: unknown): unknown {
  if (value === undefined || value === null) return field.unset;
  if (field.form === 'list') return Array.isArray(value) ? normalList(field, value) : value;
  if (field.form === 'map') return isJsonObject(value) ? normalMap(field, value) : value;
  if (!value && field.isZeroUnset) return field.unset;
  return normalValue(field, value) ?? field.unset;
}

function normalList(field: Field, list: unknown[]): unknown {
  if (list.length === 0) return field.unset;
  let result = list;
  for (let at = 0; at < list.length; at++) {
    const normal = normalValue(field, list[at]);
    if (normal === list[at]) continue;
    if (result === list) result = [...list];
    result[at] = normal;
  }
  return result;
}

function normalMap(field: Field, map: JsonObject): unknown {
  let result: JsonObject | undefined;
  for (const key in map) {
    const given = map[key];
    if (given === undefined) continue;
    result ??= map;
    const normal = normalValue(field, given);
    if (normal === given) continue;
    if (result === map) result = { ...map };
    result[key] = normal;
  }
  return result ?? field.unset;
}

function normalValue({ struct, type }: Field, value: unknown): unknown {
  if (struct)
    return normalStruct(
      struct,
      type === 'PodStatus' && isJsonObject(value) ? withKubernetesReasons(value) : value,
    );
  if (type === 'quantity') return canonicalForm(value);
  if (type === 'time' || type === 'microTime') return normalTime(value, type);
  return value;
}

/**
 * The fields whose zero value means something else than an unset field, so that a client that writes it makes a
 * change. A task without `hostNetwork` may use the node's network, a `hostPort` of 0 is any free port, a container
 * without an `image` is a process of the node, and empty `managedFields` reset the record of field managers. An
 * autoscaler's `policies` get a default only if they are unset.
 */
const meaningfulZeros: ReadonlySet<string> = new Set([
  'hostNetwork',
  'hostPort',
  'image',
  'managedFields',
  'policies',
]);

function dropUnset({ fields }: Struct, object: unknown): void {
  if (!isJsonObject(object)) return;
  for (const name in object) {
    const field = fields.get(name);
    if (!field || meaningfulZeros.has(name)) continue;
    const { struct, form } = field;
    const value = object[name];
    if (isUnset(field, value)) delete object[name];
    else if (form !== 'one' && field.type === 'quantity' && typeof value === 'object')
      for (const key in value) (value as JsonObject)[key] ??= zeros['quantity'];
    else if (struct && form === 'one') dropUnset(struct, value);
    else if (struct && typeof value === 'object')
      for (const item of Object.values(value!)) dropUnset(struct, item);
  }
}

function isUnset({ form, type, isZeroUnset, isAlwaysShown }: Field, value: unknown): boolean {
  if (value === null) return true;
  if (form === 'list') return !isAlwaysShown && Array.isArray(value) && value.length === 0;
  if (form === 'map') return !isAlwaysShown && isJsonObject(value) && Object.keys(value).length === 0;
  return isZeroUnset && value === (type === 'bytes' ? '' : zeros[type]);
}

function restoredStruct({ fields }: Struct, next: JsonObject, old: JsonObject): JsonObject {
  const result = { ...next };
  for (const name of new Set([...Object.keys(next), ...Object.keys(old)])) {
    const field = fields.get(name);
    if (!field || next[name] === old[name]) continue;
    if (meaningfulZeros.has(name) && (next[name] ?? undefined) !== undefined) continue;
    const value = restoredField(field, next[name], old[name]);
    if (value === undefined) delete result[name];
    else result[name] = value;
  }
  return result;
}

function restoredField(field: Field, next: unknown, old: unknown): unknown {
  const { struct, form } = field;
  if (struct && form === 'one' && isJsonObject(next) && isJsonObject(old))
    return restoredStruct(struct, next, old);
  if (struct && form === 'list' && Array.isArray(next) && Array.isArray(old))
    return restoredList(struct, next, old);
  return sameJson(normalField(field, next), normalField(field, old)) ? copyJson(old) : next;
}

/** In longer lists, items are matched by position only, which keeps the work linear. */
const maxSearchedItems = 100;

/** A client may have inserted or removed items, so an item is matched by its name, or else by its content. */
function restoredList(struct: Struct, next: readonly unknown[], old: readonly unknown[]): unknown[] {
  const keyOf = (item: unknown): unknown =>
    (isJsonObject(item) && item['name']) || normalStruct(struct, item);
  const keys = old.map(keyOf);
  return next.map((item, at) => {
    const key = keyOf(item);
    const isInPlace = Math.max(old.length, next.length) > maxSearchedItems || sameJson(keys[at], key);
    const found = isInPlace ? at : keys.findIndex((other) => sameJson(other, key));
    const before = old[found < 0 && next.length === old.length ? at : found];
    return isJsonObject(item) && isJsonObject(before) ? restoredStruct(struct, item, before) : item;
  });
}
