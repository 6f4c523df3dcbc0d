/**
 * Provides defaulting, validation and unknown field detection for a kind's schema. Validation uses ajv with
 * strict types (no coercion or removal). Compiling a large schema takes tenths of a second, so it is deferred
 * until an object fails the fast check in fast-validation.ts.
 */

import { Ajv } from 'ajv';
import { schemaPattern } from '../../kinds/custom/regular-expression.ts';
import { formats, isKnownFormat } from '../../kinds/formats.ts';
import type { Cause } from '../../meta/api-error.ts';
import { rounded } from '../../meta/exact-integers.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { passesFastValidation } from './fast-validation.ts';
import { causesOf } from './field-errors.ts';
import { isQuantitySchema, type JsonSchema, mapSharedSchema, oncePerSchema } from './json-schema.ts';
import { type EmptyValueMode, withDefaults } from './schema-defaults.ts';
import { pruneUnknownFields, type UnknownField, unknownFields } from './unknown-fields.ts';

export type { UnknownField };

export interface CompiledSchema {
  /** The underlying JSON Schema, which is published in the OpenAPI documents. */
  readonly json: JsonSchema;
  /**
   * Applies defaults and converts quantities to canonical form, in place. Idempotent. Values of the wrong
   * type are left for validation to report.
   */
  applyDefaults(draft: AnyObject): void;
  /**
   * Checks types, enums, ranges and required fields. Expects defaults to be applied, and ignores unknown
   * fields.
   */
  validate(object: AnyObject): Cause[];
  /** Returns true if these top-level fields are certainly valid. Otherwise `validate` must decide. */
  hasValidFields(object: AnyObject, fields: readonly string[]): boolean;
  /** Returns up to 20 unknown fields, in the order they appear in the object. */
  unknownFields(object: AnyObject): UnknownField[];
  /** Drops unknown fields in place. */
  prune(object: AnyObject): void;
}

/**
 * Prepares a JSON Schema for defaulting and validation. The schema may come from the TypeBox library. The
 * extra properties that TypeBox adds are ignored, because they are not enumerable.
 */
export function compileSchema(schema: object, reading?: EmptyValueMode): CompiledSchema {
  const json = schema as JsonSchema;
  return {
    json,
    applyDefaults: (draft) => void withDefaults(json, draft, reading),
    validate(exact) {
      if (passesFastValidation(json, exact)) return [];
      const object = rounded(exact);
      if (object !== exact && passesFastValidation(json, object)) return [];
      // For a very large object, report only the first validation error, because collecting all errors would
      // block the event loop.
      const validator = hasMoreNodesThan(object, maxNodesForAllErrors) ? firstError(json) : allErrors(json);
      return validator(object) ? [] : causesOf(validator.errors ?? []);
    },
    hasValidFields: (object, fields) =>
      fields.every((name) => {
        const member = json.properties?.[name];
        return member !== undefined && passesFastValidation(member, object[name]);
      }),
    unknownFields: (object) => unknownFields(json, object),
    prune: (object) => pruneUnknownFields(json, object),
  };
}

const maxNodesForAllErrors = 20_000;

const firstError = oncePerSchema((schema) => newAjv(false).compile(mapSharedSchema(schema, forValidation)));
const allErrors = oncePerSchema((schema) => newAjv(true).compile(mapSharedSchema(schema, forValidation)));

/**
 * The regular expression engine for schema patterns. RE2 runs in linear time, so a pattern that a user
 * supplies in a CRD cannot stall the server. ajv requires the `code` property, but uses it only to generate
 * standalone validator files.
 */
const linearRegExp = Object.assign((pattern: string) => schemaPattern(pattern), { code: 'schemaPattern' });

function newAjv(allErrors: boolean): Ajv {
  return new Ajv({
    allErrors,
    verbose: true,
    strict: false,
    meta: false,
    validateSchema: false,
    addUsedSchema: false,
    inlineRefs: false,
    formats,
    // Turn off ajv's optimizer. It doubles the time to compile a schema, and saves only microseconds per
    // validated object.
    code: { optimize: false, regExp: linearRegExp },
  });
}

/**
 * Adapts a schema node for the ajv validator. The adapted node allows unknown fields, because they are
 * checked separately. It declares quantities as strings, because defaulting has already converted them to
 * strings.
 */
function forValidation(node: JsonSchema): JsonSchema {
  if (isQuantitySchema(node)) return { type: 'string', format: 'quantity' };
  const { default: _default, description: _description, nullable, type, ...rest } = node;
  if (type !== undefined) rest['type'] = nullable === true ? [type, 'null'].flat() : type;
  if (!isKnownFormat(rest.format)) delete rest.format;
  if (rest.additionalProperties === false) delete rest.additionalProperties;
  return rest;
}

function hasMoreNodesThan(root: unknown, limit: number): boolean {
  const pending: unknown[] = [root];
  for (let seen = 0; pending.length > 0; seen++) {
    if (seen + pending.length > limit) return true;
    const value = pending.pop();
    if (typeof value === 'object' && value !== null)
      for (const member of Object.values(value)) pending.push(member);
  }
  return false;
}
