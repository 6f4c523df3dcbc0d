/**
 * The Kubernetes CEL libraries for lists, sets, strings and quantities. `registerLibraries` also registers the
 * libraries in the other `cel-*.ts` files.
 *
 * Invariant: the running time of each function is bounded by the size of its arguments, and no function
 * returns a string longer than `maxResultLength`, or `maxOperandLength` in the case of `join`.
 */
import type { Environment } from '@marcbachmann/cel-js';
import type { Duration, UnsignedInt } from '@marcbachmann/cel-js/evaluator';
import { isQuantity, NANO, parseQuantity } from '../../meta/quantity.ts';
import { maxOperandLength } from './cel-budget.ts';
import { twoVariableComprehensions } from './cel-comprehensions.ts';
import { namedFormats } from './cel-formats.ts';
import { addresses, urls } from './cel-network.ts';
import { optionals } from './cel-optionals.ts';
import { regularExpressions } from './cel-regex.ts';
import { semanticVersions } from './cel-semver.ts';
import { formatCelString, quoteCelString } from './cel-text.ts';

/** The maximum length, in characters, of a string produced by `replace`, `format` or `strings.quote`. */
export const maxResultLength = 100_000;

/** The name of the function that replaces CEL's `join`. The CEL library's own `join` has no length limit. */
export const boundedJoin = 'joinWithinLimit';

export function registerLibraries(environment: Environment): Environment {
  for (const register of [
    lists,
    sets,
    strings,
    regularExpressions,
    urls,
    addresses,
    quantities,
    namedFormats,
    semanticVersions,
    optionals,
    twoVariableComprehensions,
    conversions,
  ])
    register(environment);
  return environment;
}

type Item = bigint | number | string;
const items = (list: unknown): Item[] => list as Item[];

function lists(environment: Environment): void {
  const least = (list: unknown): Item => items(list).reduce((a, b) => (b < a ? b : a));
  const largest = (list: unknown): Item => items(list).reduce((a, b) => (b > a ? b : a));
  const sum = (list: unknown): Item =>
    items(list).reduce((a, b) => (a as number) + (b as number), typeof items(list)[0] === 'number' ? 0 : 0n);
  environment
    .registerFunction('list.isSorted(): bool', (list: unknown) =>
      items(list).every((item, at, all) => at === 0 || all[at - 1]! <= item),
    )
    .registerFunction('list.sum(): dyn', sum)
    .registerFunction('list.min(): dyn', least)
    .registerFunction('list.max(): dyn', largest)
    .registerFunction('list.indexOf(dyn): int', (list: unknown, item: unknown) =>
      BigInt(items(list).indexOf(item as Item)),
    )
    .registerFunction('list.lastIndexOf(dyn): int', (list: unknown, item: unknown) =>
      BigInt(items(list).lastIndexOf(item as Item)),
    );
}

/** cel-go's `sets` library, which compares lists ignoring order and duplicates. */
class Sets {}

function sets(environment: Environment): void {
  const holds = (list: unknown, wanted: unknown): boolean => {
    const keys = keysOf(list);
    return [...keysOf(wanted)].every((key) => keys.has(key));
  };
  environment
    .registerType('Sets', { ctor: Sets, fields: {} })
    .registerConstant('sets', 'Sets', new Sets())
    .registerFunction('Sets.contains(list, list): bool', (_sets: Sets, list: unknown, wanted: unknown) =>
      holds(list, wanted),
    )
    .registerFunction(
      'Sets.equivalent(list, list): bool',
      (_sets: Sets, left: unknown, right: unknown) => holds(left, right) && holds(right, left),
    )
    .registerFunction('Sets.intersects(list, list): bool', (_sets: Sets, left: unknown, right: unknown) => {
      const keys = keysOf(left);
      return [...keysOf(right)].some((key) => keys.has(key));
    });
}

/** Returns a comparison key for each item. Equal values, including 1 and 1.0, have equal keys. */
function keysOf(list: unknown): Set<string> {
  return new Set(
    items(list).map((item) =>
      JSON.stringify(item, (_name, value: unknown) => (typeof value === 'bigint' ? Number(value) : value)),
    ),
  );
}

class Strings {}

/** Registers the string functions that the CEL library lacks. */
function strings(environment: Environment): void {
  environment
    .registerType('Strings', { ctor: Strings, fields: {} })
    .registerConstant('strings', 'Strings', new Strings())
    .registerFunction('Strings.quote(string): string', (_strings: Strings, text: string) =>
      quoteCelString(text, maxResultLength),
    )
    .registerFunction('string.charAt(int): string', (text: string, at: bigint) => {
      if (at < 0n || at > BigInt(text.length)) throw new Error(`index out of range: ${at}`);
      return text.charAt(Number(at));
    })
    .registerFunction('string.format(list): string', (text: string, given: unknown) =>
      formatCelString(text, given as unknown[], maxResultLength),
    )
    .registerFunction(`list<string>.${boundedJoin}(): string`, joined)
    .registerFunction(`list<string>.${boundedJoin}(string): string`, joined)
    .registerFunction('string.reverse(): string', (text: string) => [...text].reverse().join(''))
    .registerFunction('string.replace(string, string): string', (text: string, old: string, by: string) =>
      replaced(text, old, { by, times: -1 }),
    )
    .registerFunction(
      'string.replace(string, string, int): string',
      (text: string, old: string, by: string, times: bigint) =>
        replaced(text, old, { by, times: Number(times) }),
    );
}

function joined(parts: readonly unknown[], separator = ''): string {
  let length = -separator.length;
  for (const part of parts) {
    if (typeof part !== 'string') throw new Error('join() requires a list that contains only strings');
    length += separator.length + part.length;
  }
  if (length > maxOperandLength)
    throw new Error(`the result of join() is too long (limit: ${maxOperandLength} characters)`);
  return parts.join(separator);
}

/** Replaces the first `times` occurrences of `old`, or all of them if `times` is negative. */
function replaced(text: string, old: string, { by, times }: { by: string; times: number }): string {
  const parts = text.split(old);
  const count = times < 0 ? parts.length - 1 : Math.min(times, parts.length - 1);
  if (text.length + count * by.length > maxResultLength)
    throw new Error(`the result of replace() is too long (limit: ${maxResultLength} characters)`);
  const rest = parts.slice(count).join(old);
  return [...parts.slice(0, count), rest].join(by);
}

/** Registers the standard type conversions that the CEL library lacks. */
function conversions(environment: Environment): void {
  const [timestamp, duration] = ['google.protobuf.Timestamp', 'google.protobuf.Duration'];
  environment
    .registerFunction('int(uint): int', ({ value }: UnsignedInt) => {
      if (value >= 2n ** 63n) throw new Error('integer overflow');
      return value;
    })
    .registerFunction(`int(${timestamp}): int`, (time: Date) => BigInt(Math.floor(time.getTime() / 1000)))
    .registerFunction(`string(${timestamp}): string`, (time: Date) =>
      time.toISOString().replace(/\.?0*Z$/, 'Z'),
    )
    .registerFunction(
      `string(${duration}): string`,
      ({ seconds, nanos }: Duration) => `${Number(seconds) + nanos / 1e9}s`,
    )
    .registerFunction(`timestamp(${timestamp}): ${timestamp}`, (time: Date) => time)
    .registerFunction(`duration(${duration}): ${duration}`, (span: Duration) => span);
}

class Amount {
  readonly nano: bigint;

  constructor(nano: bigint) {
    this.nano = nano;
  }
}

function quantities(environment: Environment): void {
  const compare = ({ nano: left }: Amount, { nano: right }: Amount): number =>
    Number(left > right) - Number(left < right);
  environment
    .registerType('Quantity', { ctor: Amount, fields: {} })
    .registerFunction('quantity(string): Quantity', (text: string) => new Amount(parseQuantity(text).nano))
    .registerFunction('isQuantity(string): bool', (text: string) => isQuantity(text))
    .registerFunction(
      'Quantity.isGreaterThan(Quantity): bool',
      (left: Amount, right: Amount) => compare(left, right) > 0,
    )
    .registerFunction(
      'Quantity.isLessThan(Quantity): bool',
      (left: Amount, right: Amount) => compare(left, right) < 0,
    )
    .registerFunction('Quantity.compareTo(Quantity): int', (left: Amount, right: Amount) =>
      BigInt(compare(left, right)),
    )
    .registerFunction('Quantity.sign(): int', (amount: Amount) => BigInt(compare(amount, new Amount(0n))))
    .registerFunction('sign(Quantity): int', (amount: Amount) => BigInt(compare(amount, new Amount(0n))))
    .registerFunction('Quantity.isInteger(): bool', ({ nano }: Amount) => nano % NANO === 0n)
    .registerFunction('Quantity.asInteger(): int', ({ nano }: Amount) => {
      if (nano % NANO !== 0n) throw new Error('cannot convert value to integer');
      return nano / NANO;
    })
    .registerFunction(
      'Quantity.asApproximateFloat(): double',
      ({ nano }: Amount) => Number(nano) / Number(NANO),
    )
    .registerFunction(
      'Quantity.add(Quantity): Quantity',
      (left: Amount, right: Amount) => new Amount(left.nano + right.nano),
    )
    .registerFunction(
      'Quantity.add(int): Quantity',
      ({ nano }: Amount, more: bigint) => new Amount(nano + more * NANO),
    )
    .registerFunction(
      'Quantity.sub(int): Quantity',
      ({ nano }: Amount, less: bigint) => new Amount(nano - less * NANO),
    )
    .registerFunction(
      'Quantity.sub(Quantity): Quantity',
      (left: Amount, right: Amount) => new Amount(left.nano - right.nano),
    )
    .registerOperator('Quantity == Quantity', (left: Amount, right: Amount) => left.nano === right.nano);
}
