/** Computes a line-by-line diff of two texts, in the style of `diff -u`. Pure functions. */

/** The number of unchanged lines to show before and after each change. */
const contextLines = 3;
/**
 * The size limit for computing a diff, as the number of old lines multiplied by the number of new lines. A
 * larger diff would be too slow, so all compared lines are reported as changed instead.
 */
const maxPairs = 10_000_000;
const noLineFeed = '\\ No newline at end of file';

/** Returns the diff lines, each prefixed with ` `, `-` or `+`. A `…` line marks omitted unchanged lines. */
export function lineDiff(before: string, after: string): string[] {
  const lines = markedLines(linesOf(before), linesOf(after));
  const isNearChange = (at: number): boolean =>
    lines.slice(Math.max(0, at - contextLines), at + contextLines + 1).some((line) => !line.startsWith(' '));
  return lines.flatMap((line, at) => {
    if (isNearChange(at)) return line.endsWith('\n') ? [line.slice(0, -1)] : [line, noLineFeed];
    return at === 0 || isNearChange(at - 1) ? ['…'] : [];
  });
}

/** Splits text into lines, keeping their line feeds. The last line may have none. */
function linesOf(text: string): readonly string[] {
  return text.match(/[^\n]*\n|[^\n]+/g) ?? [];
}

function markedLines(before: readonly string[], after: readonly string[]): string[] {
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head++;
  while (tail < shorter - head && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const between = (lines: readonly string[]): readonly string[] => lines.slice(head, lines.length - tail);
  const unchanged = (line: string): string => ` ${line}`;
  return [
    ...before.slice(0, head).map(unchanged),
    ...changedLines(between(before), between(after)),
    ...before.slice(before.length - tail).map(unchanged),
  ];
}

/** Diffs two lists of lines by finding their longest common subsequence. */
function changedLines(before: readonly string[], after: readonly string[]): string[] {
  if (before.length * after.length > maxPairs)
    return [...before.map((line) => `-${line}`), ...after.map((line) => `+${line}`)];
  // kept[i][j] is the length of the longest common subsequence of before[i..] and after[j..].
  const kept = [...before, ''].map(() => new Uint32Array(after.length + 1));
  const keptAt = (i: number, j: number): number => kept[i]?.[j] ?? 0;
  for (let i = before.length - 1; i >= 0; i--)
    for (let j = after.length - 1; j >= 0; j--)
      kept[i]![j] =
        before[i] === after[j] ? keptAt(i + 1, j + 1) + 1 : Math.max(keptAt(i + 1, j), keptAt(i, j + 1));
  const lines: string[] = [];
  let [i, j] = [0, 0];
  while (i < before.length || j < after.length) {
    if (i < before.length && before[i] === after[j]) {
      lines.push(` ${before[i++]}`);
      j++;
    } else if (i < before.length && keptAt(i + 1, j) >= keptAt(i, j + 1)) lines.push(`-${before[i++]}`);
    else lines.push(`+${after[j++]}`);
  }
  return lines;
}
