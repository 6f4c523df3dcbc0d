/**
 * Parses the metrics that a task exposes in the Prometheus text format or OpenMetrics. Malformed lines and
 * non-finite values are skipped. Pure functions.
 */

export interface ScrapedMetric {
  /**
   * The value of each series. The key is the series' label set, exactly as it is written in the scraped
   * response.
   */
  series: Map<string, number>;
  /** Whether the metric is a counter. Autoscaling uses a counter's rate instead of its value. */
  isCounter: boolean;
}

const typeLine = /^#\s*TYPE\s+(\S+)\s+(\S+)/;
/**
 * Matches a sample line: name, optional labels and value. Quoted label values may contain any character,
 * including `}`.
 */
const sampleLine = /^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\s*(\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\}))?\s+(\S+)/;
const partOfDistribution = /_(?:count|sum|bucket)$/;

export function parseExposition(text: string): Map<string, ScrapedMetric> {
  const types = new Map<string, string>();
  const scraped = new Map<string, ScrapedMetric>();
  for (const line of text.split('\n')) {
    const [, typed, type] = typeLine.exec(line) ?? [];
    if (typed !== undefined && type !== undefined) types.set(typed, type);
    const [, name, labels = '', number] = sampleLine.exec(line) ?? [];
    const value = Number(number);
    if (name === undefined || !Number.isFinite(value)) continue;
    const series = scraped.get(name)?.series ?? new Map<string, number>();
    scraped.set(name, { series: series.set(labels, value), isCounter: isCounter(name, types) });
  }
  return scraped;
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

/**
 * Looks up a scraped metric by name. If the name ends in `_per_second` and is not found, looks for the
 * corresponding counter instead: `requests_total` for `requests_per_second`.
 */
export function findMetric(
  scraped: ReadonlyMap<string, ScrapedMetric>,
  name: string,
): ScrapedMetric | undefined {
  return (
    scraped.get(name) ?? (perSecond.test(name) ? scraped.get(name.replace(perSecond, '_total')) : undefined)
  );
}
