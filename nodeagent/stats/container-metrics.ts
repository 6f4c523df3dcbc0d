/**
 * Renders container usage metrics (GET /metrics/cadvisor) with cAdvisor's names and labels, so that
 * Kubernetes dashboards work. A series with the label `container=""` covers a whole task, and a series with
 * `id="/"` covers the whole node. Pure functions.
 */

import { joinMetrics, type Labels, type MetricType, metric } from '../../lib/prometheus-text.ts';
import type { GroupUsage } from '../cgroup/cgroups.ts';
import type { ContainerUsage, NodeUsage, TaskUsage } from './usage-sampler.ts';

export interface Machine {
  cores: number;
  memoryBytes: number;
}

interface Row {
  labels: Labels;
  usage: GroupUsage;
}

const perGroup: readonly [
  name: string,
  type: MetricType,
  read: (usage: GroupUsage) => number,
  help: string,
][] = [
  [
    'container_cpu_usage_seconds_total',
    'counter',
    ({ cpuNanos }) => cpuNanos / 1e9,
    'Total CPU time used, in seconds.',
  ],
  [
    'container_cpu_cfs_throttled_periods_total',
    'counter',
    ({ throttledPeriods }) => throttledPeriods,
    'Number of periods in which the CPU limit throttled the processes.',
  ],
  [
    'container_memory_usage_bytes',
    'gauge',
    ({ memoryBytes }) => memoryBytes,
    'Memory usage in bytes, including the page cache.',
  ],
  [
    'container_memory_working_set_bytes',
    'gauge',
    ({ workingSetBytes }) => workingSetBytes,
    'Memory usage in bytes, excluding inactive file pages.',
  ],
  ['container_memory_rss', 'gauge', ({ rssBytes }) => rssBytes, 'Anonymous resident memory in bytes.'],
  [
    'container_processes',
    'gauge',
    ({ pids }) => pids,
    'Combined number of processes and threads in the container, task or node.',
  ],
  [
    'container_oom_events_total',
    'counter',
    ({ oomKills }) => oomKills,
    'Number of processes killed for lack of memory.',
  ],
];

export function containerMetrics(
  machine: Machine,
  node: NodeUsage | undefined,
  tasks: readonly TaskUsage[],
): string {
  const containers = tasks.flatMap((task) =>
    task.containers.map((container) => ({ ...container, labels: labelsOf(task, container) })),
  );
  const rows: Row[] = [
    ...(node ? [{ labels: { id: '/' }, usage: node.measured.usage }] : []),
    ...tasks.map((task) => ({ labels: labelsOf(task), usage: task.measured.usage })),
    ...containers.map(({ labels, measured }) => ({ labels, usage: measured.usage })),
  ];
  return joinMetrics(
    ...perGroup.map(([name, type, read, help]) =>
      metric(
        name,
        type,
        rows.map(({ labels, usage }) => [labels, read(usage)]),
        help,
      ),
    ),
    metric(
      'container_fs_usage_bytes',
      'gauge',
      containers.map(({ labels, rootfs }) => [labels, rootfs?.usedBytes]),
      'Disk space used by the writable layer of the container, in bytes.',
    ),
    metric(
      'container_start_time_seconds',
      'gauge',
      containers.map(({ labels, startedAtMs }) => [labels, startedAtMs / 1000]),
      'Start time of the container, in seconds since the Unix epoch.',
    ),
    metric('machine_cpu_cores', 'gauge', [[{}, machine.cores]], 'Number of CPU cores of the machine.'),
    metric('machine_memory_bytes', 'gauge', [[{}, machine.memoryBytes]], 'Memory of the machine in bytes.'),
  );
}

function labelsOf({ record: { task, uid } }: TaskUsage, container?: ContainerUsage): Labels {
  const { metadata, spec } = task;
  const name = container?.name ?? '';
  const { image = '' } =
    [...spec.containers, ...(spec.initContainers ?? [])].find((each) => each.name === name) ?? {};
  const id = `/tasks/${uid}${name && `/${name}`}`;
  return { container: name, id, image, namespace: metadata.namespace ?? '', pod: metadata.name };
}
