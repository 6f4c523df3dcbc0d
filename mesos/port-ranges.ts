/** Ranges of ports, in order and apart, as offers have them. Pure. */
import type { Range } from '../client/mesos/messages.ts';

/** The ports of the range that are not taken. */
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

/** Whether each of the ports is in one of the ranges. */
export function haveAll(ranges: readonly Range[], ports: readonly Range[]): boolean {
  return ports.every(
    ({ begin, end }) => begin <= end && ranges.some((range) => range.begin <= begin && end <= range.end),
  );
}

/** `31000-31004,31007` */
export function textOf(ranges: readonly Range[]): string {
  return ranges.map(({ begin, end }) => (begin === end ? `${begin}` : `${begin}-${end}`)).join(',');
}
