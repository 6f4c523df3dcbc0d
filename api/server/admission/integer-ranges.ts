/**
 * Refuses an integer that its field cannot hold in Kubernetes' Go types. One such object would keep every Go client
 * from decoding any list of its kind.
 */
import { isJsonObject } from '../../../lib/json.ts';
import type { FieldRule } from '../../kinds/protobuf/notation.ts';
import { type Cause, maxCauses } from '../../meta/api-error.ts';
import { markedValue } from '../../meta/exact-integers.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { messageNameOf, schema } from '../protobuf/message-table.ts';
import { invalidError } from '../schema/field-errors.ts';

/** The integer fields with 64 bits, by name. All others have 32. */
const longFields =
  /^(generation|observedGeneration|revision|int|count|resourceSliceCount|remainingItemCount|capacity|sizeBytes|uid|gid|fsGroup|runAsUser|runAsGroup|supplementalGroups|seconds|(activeDeadline|startingDeadline|gracePeriod|(deletion|termination)GracePeriod|toleration|expiration|nodeAllocatableUpdatePeriod)Seconds|(max|min)(Items|Length|Properties))$/;
/** The messages in which a field of one of those names has 32 bits. */
const shortMessages = /Event|^(CertificateSigningRequestSpec|VolumeNodeResources)$/;

export function bitsOf(message: string, field: string): 32 | 64 {
  return longFields.test(field) && !shortMessages.test(message) ? 64 : 32;
}

/** An update may leave such an integer of a stored object as it is. */
export function admitIntegerRanges({ served }: Call, object: AnyObject, old: AnyObject | undefined): void {
  // A status write shares its spec with the stored object, whose values are never refused.
  const written = old && object.spec === old.spec ? { ...object, spec: undefined } : object;
  if (!hasLongInteger(written)) return;
  const message = messageNameOf(String(object.apiVersion), String(object.kind));
  if (message === undefined) return;
  const check = new RangeCheck(old);
  check.message(message, written);
  if (check.causes.length > 0) throw invalidError(served.kind, object.metadata.name, check.causes);
}

function fitsIn32Bits(integer: number | bigint): boolean {
  return integer >= -(2 ** 31) && integer < 2 ** 31;
}

/** Few objects have a value beyond 32 bits, and this search is cheaper than following the fields' types. */
function hasLongInteger(value: unknown): boolean {
  if (typeof value === 'number') return !fitsIn32Bits(value);
  if (typeof value !== 'object' || value === null) return markedValue(value) !== undefined;
  return (Array.isArray(value) ? value : Object.values(value)).some(hasLongInteger);
}

class RangeCheck {
  readonly causes: Cause[] = [];
  readonly #old: AnyObject | undefined;
  readonly #path: string[] = [];

  constructor(old: AnyObject | undefined) {
    this.#old = old;
  }

  message(message: string, object: unknown): void {
    if (!isJsonObject(object)) return;
    const rules = rulesOf(message);
    for (const name in object) {
      const rule = rules.get(name);
      if (!rule) continue;
      this.#path.push(name);
      if (rule.form === 'one') this.#value(message, rule, object[name]);
      else this.#items(message, rule, object[name]);
      this.#path.pop();
    }
  }

  #items(message: string, rule: FieldRule, items: unknown): void {
    for (const [key, item] of Object.entries(items ?? {})) {
      this.#path.push(`[${key}]`);
      this.#value(message, rule, item);
      this.#path.pop();
    }
  }

  #value(message: string, { name, type }: FieldRule, value: unknown): void {
    if (type !== 'number' && type !== 'intOrText') {
      this.message(type, value);
      return;
    }
    const integer = typeof value === 'number' ? value : markedValue(value);
    if (integer === undefined || fitsIn32Bits(integer)) return;
    const bits = type === 'number' ? bitsOf(message, name) : 32;
    if (bits === 64 && (typeof integer === 'bigint' || Math.abs(integer) < 2 ** 63)) return;
    const field = this.#path.join('.').replaceAll('.[', '[');
    if (this.causes.length < maxCauses && valueAt(this.#old, field) !== value)
      this.causes.push({
        field,
        message: `Invalid value: ${integer}: must fit in ${bits} bits`,
        reason: 'FieldValueInvalid',
      });
  }
}

const rulesByMessage = new Map<string, Map<string, FieldRule>>();

/** Returns the fields of a message that are integers or can contain some, by name. */
function rulesOf(message: string): ReadonlyMap<string, FieldRule> {
  let rules = rulesByMessage.get(message);
  if (rules) return rules;
  rules = new Map();
  for (const rule of schema.get(message)?.values() ?? []) {
    if (rule.form === 'inlined') for (const [name, inner] of rulesOf(rule.type)) rules.set(name, inner);
    else if (rule.type === 'number' || rule.type === 'intOrText' || schema.has(rule.type))
      rules.set(rule.name, rule);
  }
  rulesByMessage.set(message, rules);
  return rules;
}
