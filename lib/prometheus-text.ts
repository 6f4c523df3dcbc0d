/**
 * Formats metrics in the Prometheus text exposition format. The returned strings are either empty or end with
 * a newline.
 */

/** The labels of a sample. An undefined value is written as the empty string. */
export type Labels = Readonly<Record<string, string | number | undefined>>;

export type MetricType = 'counter' | 'gauge' | 'histogram';

/**
 * Formats one metric family. Samples without a value are omitted, and so is a family without samples. A sample
 * may state when it was measured, in milliseconds since the epoch.
 */
export function metric(
  name: string,
  type: MetricType,
  samples: readonly (readonly [labels: Labels, value: number | undefined, atMs?: number])[],
  help?: string,
): string {
  let lines = '';
  for (const [labels, value, atMs] of samples)
    if (value !== undefined)
      lines += sampleLine(name, labels, atMs === undefined ? value : `${value} ${Math.round(atMs)}`);
  return lines === '' ? '' : metricHeader(name, type, help) + lines;
}

export function joinMetrics(...metrics: readonly string[]): string {
  return metrics.join('');
}

export function metricHeader(name: string, type: MetricType, help?: string): string {
  return `${help === undefined ? '' : `# HELP ${name} ${help}\n`}# TYPE ${name} ${type}\n`;
}

export function sampleLine(name: string, labels: Labels, value: number | string): string {
  const pairs = Object.entries(labels).map(([label, text = '']) => `${label}="${escaped(String(text))}"`);
  return pairs.length === 0 ? `${name} ${value}\n` : `${name}{${pairs.join(',')}} ${value}\n`;
}

function escaped(text: string): string {
  return /[\\"\n]/.test(text)
    ? text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
    : text;
}
