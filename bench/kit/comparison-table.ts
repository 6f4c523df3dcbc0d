/** Shows the rounds of several contenders side by side, with the ratio of the last one to each of the others. */
import type { Result, Round, Sizes } from './pod-rounds.ts';
import type { Table } from './table.ts';

interface Metric {
  title: string;
  read: (round: Round) => number;
  /** Whether more is better. */
  isRate?: boolean;
  /** Whether only the last round counts, because the value grows with the number of stored Pods. */
  isCumulative?: boolean;
}

const metrics: readonly Metric[] = [
  { title: 'Pods created and bound per second', read: (round) => round.boundPerSecond, isRate: true },
  { title: 'CPU per Pod until all are bound, ms', read: (round) => round.cpuUntilBound.total },
  { title: '  API server', read: (round) => round.cpuUntilBound.apiServer },
  { title: '  scheduler', read: (round) => round.cpuUntilBound.scheduler },
  { title: '  etcd', read: (round) => round.cpuUntilBound.etcd },
  { title: 'CPU per Pod with deferred Events, ms', read: (round) => round.cpuUntilIdle.total },
  { title: 'Load generator CPU per Pod, ms', read: (round) => round.cpuUntilBound.load },
  { title: 'GET per second', read: (round) => round.getsPerSecond, isRate: true },
  { title: 'API server memory, MiB', read: (round) => round.residentBytes / 2 ** 20, isCumulative: true },
];

export function comparisonTable(results: readonly Result[], { pods, nodes, rounds }: Sizes): Table {
  const subject = results.at(-1)!;
  const baselines = results.slice(0, -1);
  return {
    title: `Rounds of ${pods.toLocaleString('en-US')} identical Pods on ${nodes.toLocaleString('en-US')} nodes`,
    columns: ['', ...results.map(({ name }) => name), ...baselines.map(({ name }) => `ratio to ${name}`)],
    rows: metrics.map((metric) => [
      metric.title,
      ...results.map((result) => median(samples(metric, result))),
      ...baselines.map((baseline) => ratioText(metric, subject, baseline)),
    ]),
    notes: [
      `Medians of ${rounds} alternating rounds after a warm-up round. Memory is read at the end of the last round.`,
      `A ratio above 1 favours the ${subject.name}. It is the median of the rounds' ratios, with their range.`,
      'Each contender has its own etcd. Responses are not parsed, and all processes share the cores.',
    ],
  };
}

function samples({ read, isCumulative }: Metric, { rounds }: Result): number[] {
  return (isCumulative ? rounds.slice(-1) : rounds).map(read);
}

/** Compares each round with the one that ran next to it, which cancels slow changes in the machine's speed. */
function ratioText(metric: Metric, subject: Result, baseline: Result): string {
  const theirs = samples(metric, baseline);
  const ratios = samples(metric, subject).map((ours, at) =>
    metric.isRate ? ours / theirs[at]! : theirs[at]! / ours,
  );
  // A very short round can use less CPU time than the kernel reports.
  if (!ratios.every(Number.isFinite)) return '';
  const range = ` (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
  return `${median(ratios).toFixed(2)}${ratios.length > 1 ? range : ''}`;
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((left, right) => left - right);
  const middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2;
}
