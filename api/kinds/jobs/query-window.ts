/** Determines how far a PromQL query looks back. The result of a query does not reveal the age of its samples. */
import { durationMs } from '../../../lib/duration.ts';

/** The age of the oldest sample that a selector without a range may use. */
export const lookbackSeconds = 120;

const stringsAndComments = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`|#.*/g;

/** Returns the most that a query looks back, ignoring `offset` and `@`. Undefined if a range is not a duration. */
export function queryWindowMs(query: string): number | undefined {
  let selectorMs = lookbackSeconds * 1000;
  let subqueriesMs = 0;
  for (const [, range = '', colon] of query.replace(stringsAndComments, '').matchAll(/\[([^\]:]*)(:)?/g)) {
    const rangeMs = durationMs(range.trim());
    if (rangeMs === undefined) return undefined;
    if (colon) subqueriesMs += rangeMs;
    else selectorMs = Math.max(selectorMs, rangeMs);
  }
  return selectorMs + subqueriesMs;
}
