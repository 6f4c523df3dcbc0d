/**
 * Formats and parses sets of indexes as compact ranges such as `0-3,7`. A batch job's status uses this format
 * to record which indexes succeeded, even after their tasks are deleted (like `completedIndexes` in
 * Kubernetes).
 *
 * Invariant: `parseRanges(formatRanges(set))` equals the set. Parsing skips malformed ranges.
 */

interface Range {
  from: number;
  to: number;
}

export function formatRanges(indexes: ReadonlySet<number>): string {
  const ranges: Range[] = [];
  for (const index of [...indexes].sort((left, right) => left - right)) {
    const last = ranges.at(-1);
    if (last && last.to === index - 1) last.to = index;
    else ranges.push({ from: index, to: index });
  }
  return ranges.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`)).join(',');
}

/**
 * Parses ranges into a set. Indexes at or above `below` are skipped, so that a huge range in untrusted input
 * cannot exhaust CPU or memory.
 */
export function parseRanges(text: string, below: number): Set<number> {
  const indexes = new Set<number>();
  for (const range of text.split(',')) {
    const { from, to } = rangeOf(range) ?? { from: 0, to: -1 };
    for (let index = from; index <= Math.min(to, below - 1); index++) indexes.add(index);
  }
  return indexes;
}

/**
 * Validates a list of index ranges such as `0-3,7`. The ranges must be in ascending order, and every index
 * must be less than `below`. Returns an error message, or undefined if `text` is valid.
 */
export function rangesProblem(text: string, below: number): string | undefined {
  let next = 0;
  for (const written of text.split(',')) {
    const range = rangeOf(written);
    if (!range)
      return `${JSON.stringify(written)} is not a valid index or range; expected a number such as 7 or a range such as 0-3`;
    if (range.from < next || range.to < range.from)
      return 'must list indexes in ascending order, without overlaps or duplicates';
    if (range.to >= below) return `index ${range.to} is out of range; the highest index is ${below - 1}`;
    next = range.to + 1;
  }
  return undefined;
}

/** Returns the number of indexes in a list of ranges that has already been validated. */
export function sizeOfRanges(text: string): number {
  return text.split(',').reduce((sum, written) => {
    const { from, to } = rangeOf(written) ?? { from: 0, to: -1 };
    return sum + to - from + 1;
  }, 0);
}

function rangeOf(text: string): Range | undefined {
  const match = /^(\d+)(?:-(\d+))?$/.exec(text);
  return match ? { from: Number(match[1]), to: Number(match[2] ?? match[1]) } : undefined;
}
