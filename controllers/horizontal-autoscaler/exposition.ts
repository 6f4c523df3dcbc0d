/**
 * What a task tells of itself in the text format of Prometheus (also as OpenMetrics): by name, the value for each set of labels.
 * Pure. Lines that make no sense are passed over, and so are values that are no number.
 */

export interface ToldMetric {
  /** By their labels, as they were written. */
  series: Map<string, number>;
  /** It only grows, and means something as a rate. */
  isCounter: boolean;
}

const typeLine = /^#\s*TYPE\s+(\S+)\s+(\S+)/;
/** Labels may hold anything in quotes. */
const sampleLine = /^([a-zA-Z_:][a-zA-Z0-9_:]*)\s*(\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\})?\s+(\S+)/;
const partOfDistribution = /_(?:count|sum|bucket)$/;

export function parseExposition(text: string): Map<string, ToldMetric> {
  const types = new Map<string, string>();
  const told = new Map<string, ToldMetric>();
  for (const line of text.split('\n')) {
    const [, typed, type] = typeLine.exec(line) ?? [];
    if (typed !== undefined && type !== undefined) types.set(typed, type);
    const [, name, labels = '', number] = sampleLine.exec(line) ?? [];
    const value = Number(number);
    if (name === undefined || !Number.isFinite(value)) continue;
    const series = told.get(name)?.series ?? new Map<string, number>();
    told.set(name, { series: series.set(labels, value), isCounter: isCounter(name, types) });
  }
  return told;
}

function isCounter(name: string, types: ReadonlyMap<string, string>): boolean {
  const own = types.get(name) ?? types.get(name.replace(/_total$/, ''));
  const ofDistribution = types.get(name.replace(partOfDistribution, ''));
  if (own === undefined && ofDistribution !== undefined)
    return ofDistribution === 'histogram' || ofDistribution === 'summary';
  return own === undefined || own === 'untyped' || own === 'unknown'
    ? name.endsWith('_total')
    : own === 'counter';
}

const perSecond = /_per_second$/;

/** Which of the told metrics is meant: `requests_per_second` is also the rate of `requests_total`. */
export function findMetric(told: ReadonlyMap<string, ToldMetric>, name: string): ToldMetric | undefined {
  return told.get(name) ?? (perSecond.test(name) ? told.get(name.replace(perSecond, '_total')) : undefined);
}
