/** Pure functions that pan and zoom the time range shown by the charts and the timeline. */

/** A time range in milliseconds since the epoch. */
export interface Range {
  fromMs: number;
  toMs: number;
}

const minRangeMs = 5 * 60_000;

/**
 * Returns the range after a key press: arrow keys pan, + and - zoom, and 0 resets. Returns undefined for any
 * other key.
 */
export function afterKey(key: string, range: Range, whole: Range): Range | undefined {
  const lengthMs = range.toMs - range.fromMs;
  const middleMs = range.fromMs + lengthMs / 2;
  if (key === 'ArrowLeft') return moved(range, -lengthMs / 4, whole);
  if (key === 'ArrowRight') return moved(range, lengthMs / 4, whole);
  if (key === '+' || key === '=') return zoomed(range, 0.5, { aroundMs: middleMs, whole });
  if (key === '-') return zoomed(range, 2, { aroundMs: middleMs, whole });
  return key === '0' ? whole : undefined;
}

/**
 * Shifts a time range by `byMs` without changing its length. The shift is limited so that the result stays
 * inside the enclosing range `whole`.
 */
export function moved({ fromMs, toMs }: Range, byMs: number, whole: Range): Range {
  const ms = Math.max(whole.fromMs - fromMs, Math.min(byMs, whole.toMs - toMs));
  return { fromMs: fromMs + ms, toMs: toMs + ms };
}

/** Scales the length of the range by `factor`, keeping the time `aroundMs` at the same position. */
export function zoomed(
  { fromMs, toMs }: Range,
  factor: number,
  { aroundMs, whole }: { aroundMs: number; whole: Range },
): Range {
  const scale = Math.max(factor, minRangeMs / (toMs - fromMs));
  return {
    fromMs: Math.max(whole.fromMs, aroundMs - (aroundMs - fromMs) * scale),
    toMs: Math.min(whole.toMs, aroundMs + (toMs - aroundMs) * scale),
  };
}
