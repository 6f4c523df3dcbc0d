/**
 * Renders the kubelet's resource metrics (GET /metrics/resource) as Prometheus text, with tasks reported as
 * pods. Usage samples carry their time, because metrics-server divides by it to get a rate. Pure functions.
 */
import { joinMetrics, type Labels, metric } from '../../lib/prometheus-text.ts';
import type { NodeUsage, TaskUsage } from './usage-sampler.ts';
import type { UsageMeasurement } from './usage-window.ts';

interface Row {
  labels: Labels;
  measured: UsageMeasurement;
}

export function resourceMetrics(node: NodeUsage | undefined, tasks: readonly TaskUsage[]): string {
  const pods = tasks.map((task) => ({ labels: podLabels(task), measured: task.measured }));
  const containers = tasks.flatMap((task) =>
    task.containers.map((each) => ({ labels: { container: each.name, ...podLabels(task) }, ...each })),
  );
  return joinMetrics(
    cpu('container', containers),
    memory('container', containers),
    metric(
      'container_start_time_seconds',
      'gauge',
      containers.map(({ labels, startedAtMs }) => [labels, startedAtMs / 1000]),
      'Start time of the container, in seconds since the Unix epoch.',
    ),
    cpu('node', node ? [{ labels: {}, measured: node.measured }] : []),
    memory('node', node ? [{ labels: {}, measured: node.measured }] : []),
    cpu('pod', pods),
    memory('pod', pods),
    metric(
      'resource_scrape_error',
      'gauge',
      [[{}, node ? 0 : 1]],
      '1 if the agent has no CPU and memory measurement of the node to report in this scrape, and otherwise 0.',
    ),
  );
}

function podLabels({ record }: TaskUsage): Labels {
  const { namespace = '', name } = record.task.metadata;
  return { namespace, pod: name };
}

function cpu(of: string, rows: readonly Row[]): string {
  return metric(
    `${of}_cpu_usage_seconds_total`,
    'counter',
    rows.map(({ labels, measured }) => [labels, measured.usage.cpuNanos / 1e9, measured.atMs]),
    `Total CPU time used by the ${of}, in seconds.`,
  );
}

function memory(of: string, rows: readonly Row[]): string {
  return metric(
    `${of}_memory_working_set_bytes`,
    'gauge',
    rows.map(({ labels, measured }) => [labels, measured.usage.workingSetBytes, measured.atMs]),
    `Memory working set of the ${of}, in bytes.`,
  );
}
