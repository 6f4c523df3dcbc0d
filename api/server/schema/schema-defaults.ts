/**
 * Brings an object into its stored form, in place: absent fields get their schema's defaults, `null`
 * becomes absent (Kubernetes' reading of it), quantities become canonical text.
 * Whatever has the wrong type is left as it is, for validation to name.
 */

import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { canonicalForm } from '../../meta/quantity.ts';
import { isAbsentWhenEmpty } from './empty-fields.ts';
import {
  acceptsNull,
  copyOf,
  isPlainScalar,
  isQuantitySchema,
  type JsonSchema,
  oncePerSchema,
} from './json-schema.ts';

/**
 * How empty values are read. `typed`: as Kubernetes' own types read them, to which an optional text that is '' is absent,
 * and a null in a list an empty item. `exact`: as they are written.
 */
export type Reading = 'typed' | 'exact';

/** Returns the value to store: `value` itself for objects and arrays. Idempotent. */
export function withDefaults(schema: JsonSchema, value: unknown, reading: Reading = 'exact'): unknown {
  if (isQuantitySchema(schema)) return canonicalForm(value);
  if (Array.isArray(value)) fillItems(schema, value, reading);
  else if (isJsonObject(value)) fillMembers(schema, value, reading);
  return value;
}

const emptyByType: Readonly<Record<string, unknown>> = { string: '', integer: 0, boolean: false, object: {} };

function fillItems({ items, maxItems }: JsonSchema, array: unknown[], reading: Reading): void {
  // A list that is too long is refused as a whole: no work for its items.
  if (!items || (typeof maxItems === 'number' && array.length > maxItems)) return;
  if (reading === 'typed' && items.type && array.includes(null))
    for (let at = 0; at < array.length; at++) array[at] ??= copyOf(emptyByType[items.type]) ?? null;
  if (isPlainScalar(items)) return;
  for (let at = 0; at < array.length; at++) array[at] = withDefaults(items, array[at], reading);
}

/** Looks at the members there are, and at those that have a default: of most schemas a small part. */
function fillMembers(schema: JsonSchema, object: JsonObject, reading: Reading): void {
  const { members, others, defaults } = planOf(schema);
  for (const name of Object.keys(object)) {
    const member = members.get(name) ?? others;
    if (!member) continue;
    const value = object[name];
    if (value === null && !member.acceptsNull) {
      if (member === others && others.initial !== undefined) object[name] = copyOf(others.initial);
      else delete object[name];
    } else if (member.inner) object[name] = withDefaults(member.inner, value, reading);
    else if (reading === 'typed' && value === member.absentAs) delete object[name];
  }
  for (const [name, member] of defaults)
    if (object[name] === undefined) object[name] = withDefaults(member, copyOf(member.default), reading);
}

interface Member {
  acceptsNull: boolean;
  /** Its schema, where there may be something to do inside. */
  inner: JsonSchema | undefined;
  /** The empty value that says the same as none, and would not be valid. */
  absentAs: '' | 0 | undefined;
  initial: unknown;
}

/** What has to be known of a schema to fill in an object; found out once. */
interface Plan {
  members: ReadonlyMap<string, Member>;
  /** Those without a name in the schema. */
  others: Member | undefined;
  defaults: readonly [name: string, JsonSchema][];
}

const planOf = oncePerSchema(({ properties = {}, additionalProperties, required = [] }): Plan => {
  const memberOf = (member: JsonSchema, isOptional: boolean): Member => ({
    acceptsNull: acceptsNull(member),
    inner: isPlainScalar(member) ? undefined : member,
    absentAs: isOptional ? emptyAsAbsent(member) : undefined,
    initial: member.default,
  });
  const members = Object.entries(properties);
  return {
    members: new Map(members.map(([name, member]) => [name, memberOf(member, !required.includes(name))])),
    others: isJsonObject(additionalProperties) ? memberOf(additionalProperties, false) : undefined,
    defaults: members.filter(([, member]) => member.default !== undefined),
  };
});

function emptyAsAbsent(schema: JsonSchema): '' | 0 | undefined {
  const { type, minimum, default: initial, enum: allowed } = schema;
  if (type === 'integer') return Number(minimum) > 0 && initial !== undefined ? 0 : undefined;
  return type === 'string' && isAbsentWhenEmpty(schema, '') && !allowed?.includes('') ? '' : undefined;
}
