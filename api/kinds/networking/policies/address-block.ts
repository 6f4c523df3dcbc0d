/** Ranges as people write them in network policies: `172.17.5.3/16` is that whole network. */
import { type AddressRange, networkOf } from '../../../../lib/ip-address.ts';

/** Whether it is a part of `whole`, and not all of it. */
export function isWithin(part: AddressRange, whole: AddressRange): boolean {
  return (
    part.size < whole.size && part.base >= whole.base && part.base + part.size <= whole.base + whole.size
  );
}

/** All of the block, in order: what `except` names is left out. */
export function blockRanges({ cidr, except = [] }: { cidr: string; except?: string[] }): AddressRange[] {
  const whole = networkOf(cidr);
  if (!whole) return [];
  const holes = merged(except.flatMap((part) => networkOf(part) ?? []));
  const end = whole.base + whole.size;
  const ends = [...holes.map(({ base }) => base), end];
  const starts = [whole.base, ...holes.map(({ base, size }) => base + size)];
  return starts.flatMap((base, index) => {
    const size = (ends[index] ?? end) - base;
    return size > 0n ? [{ base, size }] : [];
  });
}

/** Those that overlap or touch are one. */
export function merged(ranges: readonly AddressRange[]): AddressRange[] {
  const found: AddressRange[] = [];
  for (const { base, size } of [...ranges].sort((left, right) => (left.base < right.base ? -1 : 1))) {
    const last = found.at(-1);
    if (last && base <= last.base + last.size) last.size = largest(last.size, base + size - last.base);
    else found.push({ base, size });
  }
  return found;
}

const largest = (left: bigint, right: bigint): bigint => (left > right ? left : right);
