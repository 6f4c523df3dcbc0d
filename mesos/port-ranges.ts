/** Pure functions for the sorted, non-overlapping port ranges in offers. */
import type { Range } from '../client/mesos/messages.ts';

/** Returns the parts of the range that remain after removing the `taken` ports. */
export function withoutPorts({ begin, end }: Range, taken: Iterable<number>): Range[] {
  const left: Range[] = [];
  let from = begin;
  for (const port of [...new Set(taken)].sort((one, other) => one - other)) {
    if (port < begin || port > end) continue;
    if (port > from) left.push({ begin: from, end: port - 1 });
    from = port + 1;
  }
  return from <= end ? [...left, { begin: from, end }] : left;
}

/** Returns whether `ranges` contain every range in `ports`. */
export function containsAllPorts(ranges: readonly Range[], ports: readonly Range[]): boolean {
  return ports.every(
    ({ begin, end }) => begin <= end && ranges.some((range) => range.begin <= begin && end <= range.end),
  );
}

/** Formats port ranges as `31000-31004,31007`. */
export function formatPortRanges(ranges: readonly Range[]): string {
  return ranges.map(({ begin, end }) => (begin === end ? `${begin}` : `${begin}-${end}`)).join(',');
}
