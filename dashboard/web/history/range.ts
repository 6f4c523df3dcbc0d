/** The part of time that charts and the timeline show, and how it is moved and zoomed. Pure. */

/** Milliseconds since 1970. */
export interface Range {
  fromMs: number;
  toMs: number;
}

const leastMs = 5 * 60_000;

/** The keys of a chart: arrows move, + and - zoom. Undefined: the key is for somebody else. */
export function afterKey(key: string, range: Range, whole: Range): Range | undefined {
  const lengthMs = range.toMs - range.fromMs;
  const middleMs = range.fromMs + lengthMs / 2;
  if (key === 'ArrowLeft') return moved(range, -lengthMs / 4, whole);
  if (key === 'ArrowRight') return moved(range, lengthMs / 4, whole);
  if (key === '+' || key === '=') return zoomed(range, 0.5, { aroundMs: middleMs, whole });
  if (key === '-') return zoomed(range, 2, { aroundMs: middleMs, whole });
  return key === '0' ? whole : undefined;
}

/** As long as before, and never beyond the whole. */
export function moved({ fromMs, toMs }: Range, byMs: number, whole: Range): Range {
  const ms = Math.max(whole.fromMs - fromMs, Math.min(byMs, whole.toMs - toMs));
  return { fromMs: fromMs + ms, toMs: toMs + ms };
}

/** `factor` times as long; what is at `aroundMs` stays where it is. */
export function zoomed(
  { fromMs, toMs }: Range,
  factor: number,
  { aroundMs, whole }: { aroundMs: number; whole: Range },
): Range {
  const scale = Math.max(factor, leastMs / (toMs - fromMs));
  return {
    fromMs: Math.max(whole.fromMs, aroundMs - (aroundMs - fromMs) * scale),
    toMs: Math.min(whole.toMs, aroundMs + (toMs - aroundMs) * scale),
  };
}
