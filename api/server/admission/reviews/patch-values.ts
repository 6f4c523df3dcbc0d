/**
 * Converts the result of a mutation's CEL expression to JSON.
 *
 * Invariant: the JSON meets the limits of a request body. A small CEL value can contain the same list many times, so
 * the conversion stops as soon as it exceeds them.
 */
import { UnsignedInt } from '@marcbachmann/cel-js/evaluator';
import { InputBudget } from '../../../../lib/bounded-reader.ts';
import { isJsonObject, type JsonObject } from '../../../../lib/json.ts';
import { entriesOf } from '../../../kinds/custom/cel-extension.ts';
import { Initialized, JsonPatchOperation, RootObject } from '../../../kinds/custom/cel-patch-types.ts';
import { decodeExactJson, maxBodyBytes, maxDepth } from '../../http/decode-body.ts';
import { type Operation, requireOperations } from '../../patch/json-patch.ts';

/** Returns the fields that an ApplyConfiguration sets. Throws an Error that describes an invalid result. */
export function configurationIn(result: unknown): JsonObject {
  if (!(result instanceof RootObject))
    throw new Error('type mismatch: an ApplyConfiguration expression must evaluate to Object');
  return jsonOf(result) as JsonObject;
}

/** Returns the operations of a JSONPatch. Throws an Error that describes an invalid result. */
export function operationsIn(result: unknown): Operation[] {
  if (!Array.isArray(result) || !result.every((each) => each instanceof JsonPatchOperation))
    throw new Error('type mismatch: a JSONPatch expression must evaluate to a list of JSONPatch');
  return requireOperations(jsonOf(result));
}

function jsonOf(value: unknown): unknown {
  const writer = new JsonWriter();
  writer.write(value, undefined, 0);
  return decodeExactJson(Buffer.from(writer.text));
}

class JsonWriter {
  text = '';
  readonly #budget = new InputBudget();

  /** `expectedType` is the name that an initializer must have in this place, if a surrounding one determines it. */
  write(value: unknown, expectedType: string | undefined, depth: number): void {
    this.#budget.count(1);
    if (depth > maxDepth) throw new Error(`the patch is nested deeper than ${maxDepth} levels`);
    if (Array.isArray(value)) {
      this.#add('[');
      for (const [index, item] of value.entries()) {
        if (index > 0) this.#add(',');
        this.write(item, expectedType, depth + 1);
      }
      this.#add(']');
    } else if (isMap(value)) this.#writeMap(value, expectedType, depth);
    else this.#add(scalarText(value));
  }

  #writeMap(map: object, expectedType: string | undefined, depth: number): void {
    const typeName = map instanceof Initialized ? map.typeName : undefined;
    if (typeName && expectedType && typeName !== expectedType)
      throw new Error(
        `type mismatch: unexpected type name "${typeName}", expected "${expectedType}", which matches field name path from root Object type`,
      );
    this.#add('{');
    for (const [index, [key, member]] of entriesOf(map).entries()) {
      if (typeof key !== 'string') throw new Error(`the map key ${key} is not a string`);
      this.#add(`${index > 0 ? ',' : ''}${JSON.stringify(key)}:`);
      // As in Kubernetes, the key of a map is no part of a type's name, and the value of an operation has any type.
      const memberType = typeName ? `${typeName}.${key}` : expectedType;
      this.write(member, map instanceof JsonPatchOperation ? undefined : memberType, depth + 1);
    }
    this.#add('}');
  }

  #add(text: string): void {
    this.text += text;
    if (this.text.length > maxBodyBytes)
      throw new Error(`the patch is over the limit of ${maxBodyBytes} bytes`);
  }
}

function isMap(value: unknown): value is object {
  return (
    value instanceof Map ||
    (isJsonObject(value) && [null, Object.prototype].includes(Object.getPrototypeOf(value)))
  );
}

function scalarText(value: unknown): string {
  if (typeof value === 'bigint' || value instanceof UnsignedInt) return String(value.valueOf());
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`;
  if (value instanceof Date) return `"${value.toISOString().replace('.000', '')}"`;
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return JSON.stringify(value);
  throw new Error(
    'the patch has a value that JSON cannot hold; convert it with string(), or unwrap an optional with orValue()',
  );
}
