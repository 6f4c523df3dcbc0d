/** The end of a text that comes in pieces, as lines: as much as a page can show, whatever a task writes. Pure. */

export interface LogEnd {
  lines: readonly string[];
  /** Of the line that has not ended. */
  rest: string;
}

export const mostLines = 5000;
/** Longer ones are shown as several: some programs never end one. */
const longestLine = 10_000;
const pieces = new RegExp(`[^]{1,${longestLine}}`, 'g');

export function withText({ lines, rest }: LogEnd, text: string): LogEnd {
  const parts = (rest + text)
    .split('\n')
    .flatMap((line) => (line.length <= longestLine ? [line] : (line.match(pieces) ?? [])));
  const last = parts.pop() ?? '';
  return { lines: [...lines, ...parts].slice(-mostLines), rest: last };
}
