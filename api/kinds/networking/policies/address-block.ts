/**
 * Address range arithmetic for the ipBlocks of network policies. Host bits are ignored: `172.17.5.3/16` means
 * the whole /16.
 */
import { type AddressRange, networkOf } from '../../../../lib/ip-address.ts';

/** Reports whether `part` is a strict subset of `whole`. */
export function isStrictSubrange(part: AddressRange, whole: AddressRange): boolean {
  return (
    part.size < whole.size && part.base >= whole.base && part.base + part.size <= whole.base + whole.size
  );
}

/** Returns the address ranges of an ipBlock in order, without those in `except`. */
export function blockRanges({ cidr, except = [] }: { cidr: string; except?: string[] }): AddressRange[] {
  const whole = networkOf(cidr);
  if (!whole) return [];
  const holes = mergeRanges(except.flatMap((part) => networkOf(part) ?? []));
  const end = whole.base + whole.size;
  const ends = [...holes.map(({ base }) => base), end];
  const starts = [whole.base, ...holes.map(({ base, size }) => base + size)];
  return starts.flatMap((base, index) => {
    const size = (ends[index] ?? end) - base;
    return size > 0n ? [{ base, size }] : [];
  });
}

/** Merges ranges that overlap or are adjacent. */
export function mergeRanges(ranges: readonly AddressRange[]): AddressRange[] {
  const found: AddressRange[] = [];
  for (const { base, size } of [...ranges].sort((left, right) => (left.base < right.base ? -1 : 1))) {
    const last = found.at(-1);
    if (last && base <= last.base + last.size) last.size = largest(last.size, base + size - last.base);
    else found.push({ base, size });
  }
  return found;
}

const largest = (left: bigint, right: bigint): bigint => (left > right ? left : right);
