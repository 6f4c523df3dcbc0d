/**
 * Prepares the configuration in a server-side apply request, so that it can be merged. Unless it is taken literally,
 * quantities are canonicalized and nulls are removed. A list that is merged by key is rejected if it has duplicate
 * keys; validation reports missing ones. Defaults are not filled in, because the request's field manager would then
 * own the defaulted fields.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { keepsNulls } from '../../kinds/shapes.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { canonicalForm } from '../../meta/quantity.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { isQuantitySchema, type JsonSchema, memberSchema } from '../schema/json-schema.ts';
import { pathsOf } from './field-set.ts';
import { branchFor, elementNamer, shapeOf } from './schema-walk.ts';

/**
 * Returns the prepared body of a server-side apply request. Throws ApiError BadRequest if the body sets
 * managedFields, or contains a list that cannot be merged.
 */
export function configurationOf(served: ServedKind, body: AnyObject, isLiteral: boolean): AnyObject {
  if (body.metadata.managedFields !== undefined && !isEmptyList(body.metadata.managedFields))
    throw new ApiError('BadRequest', 'metadata.managedFields must be nil');
  const { json } = served.schema;
  const configuration = isLiteral ? body : (normalized(json, body) as AnyObject);
  const problem = unmergeable(json, configuration, '');
  if (problem !== undefined) {
    throw new ApiError('BadRequest', `failed to create typed patch object (${titleOf(body)}): ${problem}`);
  }
  return configuration;
}

function titleOf({ apiVersion, kind, metadata }: AnyObject): string {
  return `${metadata.namespace ?? ''}/${metadata.name ?? ''}; ${apiVersion}, Kind=${kind}`;
}

function isEmptyList(value: unknown): boolean {
  return value === null || (Array.isArray(value) && value.length === 0);
}

/**
 * Returns a copy of the value in the canonical form used by the store, so that equivalent values compare as
 * equal.
 */
function normalized(schema: JsonSchema, value: unknown): unknown {
  if (schema[keepsNulls]) return value;
  if (isQuantitySchema(schema)) return canonicalForm(value);
  const known = branchFor(schema, value);
  if (Array.isArray(value)) return value.map((item) => normalized(known.items ?? {}, item));
  if (!isJsonObject(value)) return value;
  const members = Object.entries(value).flatMap(([name, given]) => {
    const member = given ?? emptyMember(known, name);
    return member === undefined ? [] : [[name, normalized(memberSchema(known, name) ?? {}, member)]];
  });
  return Object.fromEntries(members);
}

/**
 * Returns the value that replaces a `null` in an applied configuration. If the `null` is the value of a map
 * entry, the result is the schema's default for the map's values, such as '' in a string map. For any other
 * field, the result is undefined, and the field is dropped.
 */
function emptyMember({ properties = {}, additionalProperties }: JsonSchema, name: string): unknown {
  const isNamed = Object.hasOwn(properties, name);
  return !isNamed && isJsonObject(additionalProperties) ? additionalProperties['default'] : undefined;
}

/** Returns the path and the problem of the first list that repeats a key. */
export function unmergeable(schema: JsonSchema, value: unknown, path: string): string | undefined {
  const known = branchFor(schema, value);
  if (Array.isArray(value)) {
    const problem = shapeOf(known, value) === 'leaf' ? undefined : itemProblem(known, value);
    if (problem !== undefined) return `${path}: ${problem}`;
    return firstOf(value, (item, index) => unmergeable(known.items ?? {}, item, `${path}[${index}]`));
  }
  if (!isJsonObject(value)) return undefined;
  return firstOf(Object.entries(value), ([name, member]) =>
    unmergeable(memberSchema(known, name) ?? {}, member, `${path}.${name}`),
  );
}

function itemProblem(schema: JsonSchema, list: readonly unknown[]): string | undefined {
  const seen = new Set<string>();
  const elementOf = elementNamer(schema);
  return firstOf(list, (item) => {
    const element = elementOf(item);
    if (seen.has(element)) return `duplicate entries for key ${pathsOf({ [element]: {} })[0]}`;
    seen.add(element);
    return undefined;
  });
}

function firstOf<T>(
  values: readonly T[],
  problemOf: (value: T, index: number) => string | undefined,
): string | undefined {
  for (const [index, value] of values.entries()) {
    const problem = problemOf(value, index);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
