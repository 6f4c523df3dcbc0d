/**
 * Pure functions that keep the last lines of a streamed log, with limits on line count and length so that no
 * output can overload the page.
 */

export interface LogEnd {
  lines: readonly string[];
  /** The text of the last line, which has no line break yet. */
  rest: string;
}

export const maxLines = 5000;
/** The maximum length of a log line. Longer lines are split, because some programs never write a line break. */
const longestLine = 10_000;
const pieces = new RegExp(`[^]{1,${longestLine}}`, 'g');

export function withText({ lines, rest }: LogEnd, text: string): LogEnd {
  const parts = (rest + text)
    .split('\n')
    .flatMap((line) => (line.length <= longestLine ? [line] : (line.match(pieces) ?? [])));
  const last = parts.pop() ?? '';
  return { lines: [...lines, ...parts].slice(-maxLines), rest: last };
}
