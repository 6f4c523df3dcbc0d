/** JSON Schema, as far as kinds use it (TypeBox makes it, custom kinds bring it as OpenAPI), and how to ask it things. */

import { isJsonObject } from '../../../lib/json.ts';
import type { absentMeans } from '../../kinds/shapes.ts';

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
  [keyword: string]: unknown;
}

/** A copy of a JSON value; for small objects several times faster than structuredClone. */
export function copyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copyOf);
  if (typeof value !== 'object' || value === null) return value;
  const copy: Record<string, unknown> = {};
  for (const [name, member] of Object.entries(value)) copy[name] = copyOf(member);
  return copy;
}

/** A resource quantity: text, or a plain number that is stored as text. */
export function isQuantitySchema(schema: JsonSchema): boolean {
  return schema.format === 'quantity';
}

/** Text, numbers, flags: nothing inside, and nothing to bring into another form. */
export function isPlainScalar(schema: JsonSchema): boolean {
  const { properties, additionalProperties, items } = schema;
  return !properties && additionalProperties === undefined && !items && !isQuantitySchema(schema);
}

export function acceptsNull({ type, nullable, anyOf = [] }: JsonSchema): boolean {
  return type === 'null' || nullable === true || anyOf.some(acceptsNull);
}

/** The schema of one member of an object; undefined when the object may not have it. */
export function memberSchema(schema: JsonSchema, name: string): JsonSchema | undefined {
  const { properties = {}, additionalProperties } = schema;
  if (Object.hasOwn(properties, name)) return properties[name];
  if (isJsonObject(additionalProperties)) return additionalProperties;
  return additionalProperties === false ? undefined : {};
}

/** The same function, which works out its answer for a schema once: schemas do not change. */
export function oncePerSchema<T>(workOut: (schema: JsonSchema) => T): (schema: JsonSchema) => T {
  const known = new WeakMap<JsonSchema, T>();
  return (schema) => {
    let answer = known.get(schema);
    if (answer === undefined) known.set(schema, (answer = workOut(schema)));
    return answer;
  };
}

type Change = (node: JsonSchema) => JsonSchema;

/** The same schema with every node, innermost first, replaced by what `change` makes of it. */
export function mapSchema(schema: JsonSchema, change: Change): JsonSchema {
  return change(mapParts(schema, (part) => mapSchema(part, change)));
}

/** The same schema with what is directly in it replaced by what `change` makes of it. */
function mapParts(schema: JsonSchema, change: Change): JsonSchema {
  const copy: JsonSchema = { ...schema };
  if (copy.properties) {
    copy.properties = Object.fromEntries(
      Object.entries(copy.properties).map(([name, member]) => [name, change(member)]),
    );
  }
  if (copy.items) copy.items = change(copy.items);
  if (isJsonObject(copy.additionalProperties)) copy.additionalProperties = change(copy.additionalProperties);
  if (copy.anyOf) copy.anyOf = copy.anyOf.map(change);
  return copy;
}

/**
 * `mapSchema`, with every object that stands in several places (a container, a probe) written once, below `$defs`:
 * who compiles the schema has half the work. The branches of an `anyOf` stay whole, so that errors tell they are in one.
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

/** A name for each. */
function sharedObjects(schema: JsonSchema): Map<JsonSchema, string> {
  const seen = new Set<JsonSchema>();
  const shared = new Map<JsonSchema, string>();
  const look = (node: JsonSchema): JsonSchema => {
    if (seen.has(node)) {
      if (node.properties && !shared.has(node)) shared.set(node, `${shared.size}`);
      return node;
    }
    seen.add(node);
    return mapParts(node, look);
  };
  look(schema);
  return shared;
}
