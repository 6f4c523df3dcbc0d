/**
 * Parses and formats Kubernetes resource quantities without loss of precision. A quantity is a signed decimal
 * number with an optional suffix. The suffix is decimal (n u m k M G T P E), binary (Ki Mi Gi Ti Pi Ei), or
 * an exponent such as e3 or E-2.
 *
 * Amounts are held as a BigInt number of nano units (10^-9), so sums are exact. For example, "0.1" is
 * 100_000_000n. As in Kubernetes, smaller fractions are rounded away from zero.
 *
 * The canonical form is a whole number with the largest possible suffix. It uses the same type of suffix that
 * the user wrote: decimal, binary or exponent.
 */

import { tryOrUndefined } from '../../lib/errors.ts';
import { mapValues } from '../../lib/maps.ts';
import { Memo } from '../../lib/memo.ts';
import { ApiError } from './api-error.ts';

export const NANO = 1_000_000_000n;

interface Scale {
  numerator: bigint;
  exponent: number;
  family: QuantityFamily;
}

const decimalSuffixes: readonly (readonly [string, number])[] = [
  ['n', -9],
  ['u', -6],
  ['m', -3],
  ['', 0],
  ['k', 3],
  ['M', 6],
  ['G', 9],
  ['T', 12],
  ['P', 15],
  ['E', 18],
];
const binarySuffixes = ['Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'] as const;
const scales = new Map<string, Scale>([
  ...decimalSuffixes.map(([suffix, exponent]): [string, Scale] => [
    suffix,
    { numerator: 1n, exponent, family: 'decimal' },
  ]),
  ...binarySuffixes.map((suffix, at): [string, Scale] => [
    suffix,
    { numerator: 1024n ** BigInt(at + 1), exponent: 0, family: 'binary' },
  ]),
]);

const shape = /^([+-]?)(\d*)(?:\.(\d*))?([numkMGTPE]|[KMGTPE]i|[eE][+-]?\d{1,3})?$/;

/**
 * The maximum number of digits in a quantity. No real resource needs more, and longer numbers are slow to
 * parse.
 */
const maxDigits = 40;
/** The largest allowed quantity, 2^63-1 whole units as in Kubernetes, expressed in nano units. */
const maxNano = (2n ** 63n - 1n) * NANO;

export type QuantityFamily = 'decimal' | 'binary' | 'exponent';

export interface Quantity {
  nano: bigint;
  family: QuantityFamily;
}

/** Caches parsed quantities, because the same few strings recur in every task. */
const known = new Memo<string | number, Readonly<Quantity>>(1000);

/** Parses a quantity. Throws ApiError BadRequest if it is invalid. */
export function parseQuantity(text: string | number): Readonly<Quantity> {
  return known.get(text, parse);
}

function parse(text: string | number): Readonly<Quantity> {
  const written = typeof text === 'number' ? String(text) : text;
  const match = shape.exec(written);
  const [, sign, whole = '', fraction = '', suffix = ''] = match ?? [];
  if (!match || whole.length + fraction.length === 0 || whole.length + fraction.length > maxDigits) {
    throw new ApiError(
      'BadRequest',
      `${JSON.stringify(written.slice(0, 100))} is not a quantity: expected a number with an optional suffix such as 500m, 1.5, 64Mi or 2Gi`,
    );
  }
  const digits = BigInt(whole + fraction);
  const { numerator, exponent, family } = scaleOf(suffix);
  const tenPower = exponent - fraction.length + 9;
  const nano =
    tenPower >= 0
      ? digits * numerator * 10n ** BigInt(tenPower)
      : divideUp(digits * numerator, 10n ** BigInt(-tenPower));
  if (nano > maxNano)
    throw new ApiError('BadRequest', `${JSON.stringify(written)} is too large: the maximum is 2^63-1`);
  return Object.freeze({ nano: sign === '-' ? -nano : nano, family });
}

function scaleOf(suffix: string): Scale {
  return scales.get(suffix) ?? { numerator: 1n, exponent: Number(suffix.slice(1)), family: 'exponent' };
}

function divideUp(value: bigint, by: bigint): bigint {
  return (value + by - 1n) / by;
}

/** Formats a quantity in canonical form. Parsing the result gives exactly the same amount. */
export function formatQuantity({ nano, family }: Quantity): string {
  if (nano === 0n) return '0';
  const sign = nano < 0n ? '-' : '';
  const size = nano < 0n ? -nano : nano;
  return (
    sign +
    (family === 'binary' && size % NANO === 0n ? formatBinary(size / NANO) : formatDecimal(size, family))
  );
}

function formatBinary(units: bigint): string {
  let suffix = '';
  for (const next of binarySuffixes) {
    if (units % 1024n !== 0n) break;
    units /= 1024n;
    suffix = next;
  }
  return `${units}${suffix}`;
}

function formatDecimal(nano: bigint, family: QuantityFamily): string {
  let digits = nano;
  let exponent = -9;
  while (exponent < 18 && digits % 1000n === 0n) {
    digits /= 1000n;
    exponent += 3;
  }
  if (family === 'exponent') return exponent === 0 ? `${digits}` : `${digits}e${exponent}`;
  return `${digits}${decimalSuffixes.find(([, power]) => power === exponent)?.[0] ?? ''}`;
}

const canonical = new Memo<string | number, string>(1000);

export function canonicalQuantity(text: string | number): string {
  return canonical.get(text, () => formatQuantity(parseQuantity(text)));
}

/**
 * Returns the canonical form of a resource quantity. A value that is not a valid quantity is returned
 * unchanged.
 */
export function canonicalForm(value: unknown): unknown {
  if (typeof value !== 'string' && typeof value !== 'number') return value;
  return tryOrUndefined(() => canonicalQuantity(value)) ?? value;
}

export function isQuantity(text: unknown): text is string | number {
  if (typeof text !== 'string' && typeof text !== 'number') return false;
  return tryOrUndefined(() => parseQuantity(text)) !== undefined;
}

/** Converts a CPU quantity to millicores, rounding up: "0.25" becomes 250. */
export function milliCpu(text: string | number): number {
  return Number(divideUp(parseQuantity(text).nano, 1_000_000n));
}

/** Converts a quantity to whole units (bytes, pods or devices), rounding up. */
export function wholeUnits(text: string | number): number {
  return Number(divideUp(parseQuantity(text).nano, NANO));
}

export function formatMilliCpu(milli: number): string {
  return formatQuantity({ nano: BigInt(milli) * 1_000_000n, family: 'decimal' });
}

export function formatBytes(bytes: number): string {
  return formatQuantity({ nano: BigInt(bytes) * NANO, family: 'binary' });
}

/** Formats an amount of data for people, such as `820Mi` or `15Gi`. */
export function formatRoundedBytes(bytes: number): string {
  return bytes < 10 * 1024 ** 3 ? formatMebibytes(bytes) : `${Math.round(bytes / 1024 ** 3)}Gi`;
}

/** Formats memory usage as kubectl does, rounded up to whole MiB, such as `34Mi`. */
export function formatMebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 1024 ** 2)}Mi`;
}

/** A map of resource name to quantity, as in `resources.requests` and `status.allocatable`. */
export type ResourceList = Record<string, string>;
/** Resource quantities as integers: CPU in millicores, everything else in whole units. */
export type ResourceAmounts = Record<string, number>;

export function resourceAmounts(list: Readonly<Record<string, string | number>> = {}): ResourceAmounts {
  const amounts: ResourceAmounts = {};
  for (const [name, quantity] of Object.entries(list)) {
    amounts[name] = name === 'cpu' ? milliCpu(quantity) : wholeUnits(quantity);
  }
  return amounts;
}

/** Adds `amounts`, multiplied by `times`, to `sum` in place. */
export function addAmounts(sum: ResourceAmounts, amounts: ResourceAmounts, times = 1): void {
  for (const name in amounts) sum[name] = (sum[name] ?? 0) + amounts[name]! * times;
}

export function sumAmounts(parts: readonly ResourceAmounts[]): ResourceAmounts {
  const sum: ResourceAmounts = {};
  for (const part of parts) addAmounts(sum, part);
  return sum;
}

/**
 * Returns whether every resource amount in `amounts` is within its limit in `most`. A missing limit counts as
 * 0.
 */
export function amountsFit(amounts: ResourceAmounts, most: ResourceAmounts): boolean {
  return Object.entries(amounts).every(([name, amount]) => amount <= (most[name] ?? 0));
}

/** Returns, for each resource, the larger of the two given amounts. */
export function largerAmounts(one: ResourceAmounts, other: ResourceAmounts): ResourceAmounts {
  const larger = { ...one };
  for (const [name, amount] of Object.entries(other)) larger[name] = Math.max(larger[name] ?? 0, amount);
  return larger;
}

/** Returns the per-resource minimum. A resource that is in only one argument keeps its amount. */
export function smallerAmounts(one: ResourceAmounts, other: ResourceAmounts): ResourceAmounts {
  const smaller = { ...one };
  for (const [name, amount] of Object.entries(other))
    smaller[name] = Math.min(smaller[name] ?? amount, amount);
  return smaller;
}

/**
 * Formats an amount in the unit of its resource, such as bytes for memory. If the resource name has several
 * words, the last word determines the unit. For example, "lent cpu" (overcommitted CPU) is formatted like
 * "cpu".
 */
export function formatAmount(resource: string, amount: number): string {
  const unit = resource.slice(resource.lastIndexOf(' ') + 1);
  if (unit === 'cpu') return formatMilliCpu(amount);
  if (unit.endsWith('bandwidth')) return formatQuantity({ nano: BigInt(amount) * NANO, family: 'decimal' });
  const isBytes = unit === 'memory' || unit.startsWith('hugepages-') || unit.endsWith('storage');
  return isBytes ? formatBytes(amount) : String(amount);
}

/** Converts amounts to canonical quantities as the API stores them, omitting those that are not positive. */
export function resourceList(amounts: ResourceAmounts): ResourceList {
  return Object.fromEntries(
    Object.entries(amounts)
      .filter(([, amount]) => amount > 0)
      .map(([name, amount]) => [name, canonicalQuantity(formatAmount(name, amount))]),
  );
}

/** Unlike `resourceList`, keeps amounts of zero or less. */
export function formatAmounts(amounts: ResourceAmounts): ResourceList {
  return mapValues(amounts, (amount, name) => formatAmount(name, amount));
}
