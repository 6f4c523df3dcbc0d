/**
 * The subset of JSON Schema that kinds use, with helpers to inspect it. Built-in schemas come from TypeBox,
 * and custom kinds supply OpenAPI schemas.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { getOrCreate, mapValues } from '../../../lib/maps.ts';
import type { knownFields } from '../../kinds/kubernetes-shapes.ts';
import type { absentMeans, keepsNulls } from '../../kinds/shapes.ts';

export interface JsonSchema {
  type?: string;
  description?: string;
  format?: string;
  enum?: readonly unknown[];
  default?: unknown;
  properties?: Record<string, JsonSchema>;
  required?: readonly string[];
  additionalProperties?: boolean | JsonSchema;
  items?: JsonSchema;
  anyOf?: readonly JsonSchema[];
  [absentMeans]?: 'empty' | 'other';
  [keepsNulls]?: true;
  [knownFields]?: JsonSchema;
  [keyword: string]: unknown;
}

/**
 * Returns whether the schema describes a resource quantity, which may be a string or a number and is stored
 * as a string.
 */
export function isQuantitySchema(schema: JsonSchema): boolean {
  return schema.format === 'quantity';
}

/** Returns whether the schema describes a string, number or boolean that needs no normalization. */
export function isPlainScalar(schema: JsonSchema): boolean {
  const { properties, additionalProperties, items } = schema;
  return !properties && additionalProperties === undefined && !items && !isQuantitySchema(schema);
}

export function acceptsNull({ type, nullable, anyOf = [] }: JsonSchema): boolean {
  return type === 'null' || nullable === true || anyOf.some(acceptsNull);
}

/** Returns the schema of an object's field, or undefined if the field is not allowed. */
export function memberSchema(schema: JsonSchema, name: string): JsonSchema | undefined {
  const { properties = {}, additionalProperties } = schema;
  if (Object.hasOwn(properties, name)) return properties[name];
  if (isJsonObject(additionalProperties)) return additionalProperties;
  return additionalProperties === false ? undefined : {};
}

/** Memoizes a function by schema identity. This is safe because schemas are immutable. */
export function oncePerSchema<T>(workOut: (schema: JsonSchema) => T): (schema: JsonSchema) => T {
  const known = new WeakMap<JsonSchema, T>();
  return (schema) => getOrCreate(known, schema, () => workOut(schema));
}

type Change = (node: JsonSchema) => JsonSchema;

/** Returns a copy of the schema with `change` applied to every node, innermost first. */
export function mapSchema(schema: JsonSchema, change: Change): JsonSchema {
  return change(mapParts(schema, (part) => mapSchema(part, change)));
}

/** Returns a copy of the schema with `change` applied to its direct children. */
function mapParts(schema: JsonSchema, change: Change): JsonSchema {
  const copy: JsonSchema = { ...schema };
  if (copy.properties) copy.properties = mapValues(copy.properties, (member) => change(member));
  if (copy.items) copy.items = change(copy.items);
  if (isJsonObject(copy.additionalProperties)) copy.additionalProperties = change(copy.additionalProperties);
  if (copy.anyOf) copy.anyOf = copy.anyOf.map(change);
  return copy;
}

/**
 * Like `mapSchema`, but also deduplicates the schema. An object schema that occurs several times, such as a
 * container or probe, is moved to `$defs`. This halves the work of compiling a validator. The branches of an
 * `anyOf` stay inline, so that the schema path of a validation error still shows the `anyOf`.
 */
export function mapSharedSchema(schema: JsonSchema, change: Change): JsonSchema {
  const shared = sharedObjects(schema);
  const $defs: Record<string, JsonSchema> = {};
  const write = (node: JsonSchema): JsonSchema =>
    node.anyOf ? mapSchema(node, change) : change(mapParts(node, refer));
  const refer = (node: JsonSchema): JsonSchema => {
    const name = shared.get(node);
    if (name === undefined) return write(node);
    $defs[name] ??= write(node);
    return { $ref: `#/$defs/${name}` };
  };
  const whole = write(schema);
  return shared.size > 0 ? { ...whole, $defs } : whole;
}

/** Finds the object schemas that occur more than once, and assigns each a `$defs` name. */
function sharedObjects(schema: JsonSchema): Map<JsonSchema, string> {
  const seen = new Set<JsonSchema>();
  const shared = new Map<JsonSchema, string>();
  const resolve = (node: JsonSchema): JsonSchema => {
    if (seen.has(node)) {
      if (node.properties && !shared.has(node)) shared.set(node, `${shared.size}`);
      return node;
    }
    seen.add(node);
    return mapParts(node, resolve);
  };
  resolve(schema);
  return shared;
}
