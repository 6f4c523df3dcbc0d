/**
 * Renders container usage metrics (GET /metrics/cadvisor) with cAdvisor's names and labels, so that
 * Kubernetes dashboards work. A series with the label `container=""` covers a whole task, and a series with
 * `id="/"` covers the whole node. Has no side effects.
 */

import type { GpuUsage } from '../../api/kinds/nodes/usage-totals.ts';
import { joinMetrics, type Labels, type MetricType, metric } from '../../lib/prometheus-text.ts';
import type { GroupDetails, GroupUsage } from '../cgroup/cgroups.ts';
import type { DiskTraffic } from '../cgroup/control-groups.ts';
import {
  containerLimits,
  cpuPeriodMicros,
  cpuQuotaMicros,
  type GroupLimits,
  wholeTaskLimits,
} from '../task/limits.ts';
import { containerSpec, type TaskRecord } from '../task/task-record.ts';
import type { FileSystemUsage } from './machine-usage.ts';
import type { InterfaceTraffic, Traffic } from './network-usage.ts';
import type { ContainerUsage, NodeUsage, TaskUsage } from './usage-sampler.ts';
import type { UsageMeasurement } from './usage-window.ts';

/** The machine, and the counters that are read only for a scrape. */
export interface Machine {
  cores: number;
  memoryBytes: number;
  /** The file system of the agent's root directory, which holds the containers' writable layers. */
  fileSystem: FileSystemUsage & { device: string };
  /** Returns the counters of the cgroup of the node, of a task, or of one of its containers. */
  detailsOf(task?: TaskRecord, cid?: string): GroupDetails | undefined;
  trafficOf(pid: number | 'self'): readonly InterfaceTraffic[];
  /** Returns the path of the block device with this number, such as `/dev/sda` for `8:0`. */
  deviceOf(number: string): string;
}

/** One cgroup: the node, a task or a container. */
interface Row {
  labels: Labels;
  measured: UsageMeasurement;
  details: GroupDetails | undefined;
  limits?: GroupLimits;
  container?: ContainerUsage;
}

type Family<Source> = readonly [
  name: string,
  type: MetricType,
  read: (source: Source) => number | undefined,
  help: string,
];

const seconds = (nanos: number | undefined): number | undefined => nanos && nanos / 1e9;

const usageFamilies: readonly Family<GroupUsage>[] = [
  [
    'cpu_usage_seconds_total',
    'counter',
    ({ cpuNanos }) => seconds(cpuNanos),
    'Total CPU time used, in seconds.',
  ],
  [
    'cpu_cfs_throttled_periods_total',
    'counter',
    ({ throttledPeriods }) => throttledPeriods,
    'Number of periods in which the CPU limit throttled the processes.',
  ],
  [
    'memory_usage_bytes',
    'gauge',
    ({ memoryBytes }) => memoryBytes,
    'Memory usage in bytes, including the page cache.',
  ],
  [
    'memory_working_set_bytes',
    'gauge',
    ({ workingSetBytes }) => workingSetBytes,
    'Memory usage in bytes, excluding inactive file pages.',
  ],
  ['memory_rss', 'gauge', ({ rssBytes }) => rssBytes, 'Anonymous resident memory in bytes.'],
  [
    'processes',
    'gauge',
    ({ pids }) => pids,
    'Combined number of processes and threads in the container, task or node.',
  ],
  ['threads', 'gauge', ({ pids }) => pids, 'Number of threads.'],
  [
    'oom_events_total',
    'counter',
    ({ oomKills }) => oomKills,
    'Number of processes killed for lack of memory.',
  ],
];

const detailFamilies: readonly Family<GroupDetails>[] = [
  [
    'cpu_user_seconds_total',
    'counter',
    ({ userNanos }) => seconds(userNanos),
    'CPU time used in user mode, in seconds.',
  ],
  [
    'cpu_system_seconds_total',
    'counter',
    ({ systemNanos }) => seconds(systemNanos),
    'CPU time used in the kernel, in seconds.',
  ],
  [
    'cpu_cfs_periods_total',
    'counter',
    ({ periods }) => periods,
    'Number of periods in which the CPU limit was enforced.',
  ],
  [
    'cpu_cfs_throttled_seconds_total',
    'counter',
    ({ throttledNanos }) => seconds(throttledNanos),
    'Time for which the CPU limit throttled the processes, in seconds.',
  ],
  ['memory_cache', 'gauge', ({ cacheBytes }) => cacheBytes, 'Page cache in bytes.'],
  ['memory_mapped_file', 'gauge', ({ mappedBytes }) => mappedBytes, 'Size of memory-mapped files in bytes.'],
  ['memory_swap', 'gauge', ({ swapBytes }) => swapBytes, 'Swap usage in bytes.'],
  ['memory_max_usage_bytes', 'gauge', ({ peakBytes }) => peakBytes, 'Highest memory usage in bytes.'],
  [
    'memory_failcnt',
    'counter',
    ({ limitHits }) => limitHits,
    'Number of times that memory usage reached the limit.',
  ],
];

const limitFamilies: readonly Family<GroupLimits>[] = [
  ['spec_cpu_period', 'gauge', () => cpuPeriodMicros, 'Length of a CPU period in microseconds.'],
  [
    'spec_cpu_quota',
    'gauge',
    ({ cpuMilli }) => cpuMilli && cpuQuotaMicros(cpuMilli),
    'CPU time allowed in each period, in microseconds. Absent without a CPU limit.',
  ],
  ['spec_cpu_shares', 'gauge', ({ cpuShares }) => cpuShares, 'CPU weight. A request of one core is 1024.'],
  [
    'spec_memory_limit_bytes',
    'gauge',
    ({ memoryBytes = 0 }) => memoryBytes,
    'Memory limit in bytes, or 0 without a limit.',
  ],
  ['threads_max', 'gauge', ({ pids }) => pids, 'Maximum number of threads.'],
];

const timeFamilies: readonly Family<Row>[] = [
  [
    'start_time_seconds',
    'gauge',
    ({ container }) => container && container.startedAtMs / 1000,
    'Start time of the container, in seconds since the Unix epoch.',
  ],
  [
    'last_seen',
    'gauge',
    ({ measured }) => Math.floor(measured.atMs / 1000),
    'Time of the last measurement, in seconds since the Unix epoch.',
  ],
];

const diskFamilies: readonly Family<DiskTraffic>[] = [
  ['fs_reads_total', 'counter', ({ reads }) => reads, 'Number of reads from the device.'],
  ['fs_writes_total', 'counter', ({ writes }) => writes, 'Number of writes to the device.'],
  ['fs_reads_bytes_total', 'counter', ({ readBytes }) => readBytes, 'Bytes read from the device.'],
  ['fs_writes_bytes_total', 'counter', ({ writtenBytes }) => writtenBytes, 'Bytes written to the device.'],
];

const spaceFamilies: readonly Family<FileSystemUsage & { usedBytes: number }>[] = [
  [
    'fs_usage_bytes',
    'gauge',
    ({ usedBytes }) => usedBytes,
    "Disk space used by the container's writable layer, or by the node's whole file system, in bytes.",
  ],
  ['fs_limit_bytes', 'gauge', ({ capacityBytes }) => capacityBytes, 'Size of the file system in bytes.'],
  ['fs_inodes_total', 'gauge', ({ inodes }) => inodes, 'Number of inodes of the file system.'],
  ['fs_inodes_free', 'gauge', ({ inodesFree }) => inodesFree, 'Number of free inodes of the file system.'],
];

/** These are Gantry's own. A value that is not known has no series. */
const gpuFamilies: readonly Family<GpuUsage>[] = [
  [
    'gpu_utilization_ratio',
    'gauge',
    ({ utilization }) => utilization && utilization / 100,
    'Fraction of time in which the GPU was computing. Absent for MIG instances, and for tasks that share the GPU.',
  ],
  ['gpu_memory_used_bytes', 'gauge', ({ memoryBytes }) => memoryBytes, 'GPU memory in use, in bytes.'],
  [
    'gpu_idle_seconds',
    'gauge',
    ({ idleSeconds }) => idleSeconds,
    'Time for which a task has held the GPU while every sample showed no activity, in seconds.',
  ],
];

const trafficCounters: readonly [name: string, field: keyof Traffic, what: string][] = [
  ['bytes', 'bytes', 'Bytes'],
  ['packets', 'packets', 'Packets'],
  ['packets_dropped', 'dropped', 'Dropped packets'],
  ['errors', 'errors', 'Errors'],
];

const networkFamilies = (['receive', 'transmit'] as const).flatMap((direction) =>
  trafficCounters.map(
    ([name, field, what]): Family<InterfaceTraffic> => [
      `network_${direction}_${name}_total`,
      'counter',
      (traffic) => traffic[direction][field],
      `${what} in the ${direction} direction of the interface.`,
    ],
  ),
);

export function containerMetrics(
  machine: Machine,
  node: NodeUsage | undefined,
  tasks: readonly TaskUsage[],
): string {
  const rows: Row[] = [
    ...(node ? [{ labels: { id: '/' }, measured: node.measured, details: machine.detailsOf() }] : []),
    ...tasks.flatMap((task) => rowsOf(task, machine)),
  ];
  const each = <Source>(read: (row: Row) => Source | undefined): [Labels, Source][] =>
    rows.flatMap((row): [Labels, Source][] => {
      const source = read(row);
      return source === undefined ? [] : [[row.labels, source]];
    });
  const disks = rows.flatMap(({ labels, details }) =>
    (details?.disks ?? []).map(
      (disk) => [{ ...labels, device: machine.deviceOf(disk.device) }, disk] as const,
    ),
  );
  const { device, ...fileSystem } = machine.fileSystem;
  const spaces = [
    [{ id: '/' }, fileSystem.capacityBytes - fileSystem.availableBytes] as const,
    ...each(({ container }) => container?.rootfs?.usedBytes),
  ].map(
    ([labels, usedBytes]) =>
      [
        { ...labels, device },
        { ...fileSystem, usedBytes },
      ] as const,
  );
  return joinMetrics(
    render(
      usageFamilies,
      each(({ measured }) => measured.usage),
    ),
    render(
      detailFamilies,
      each(({ details }) => details),
    ),
    render(
      limitFamilies,
      each(({ limits }) => limits),
    ),
    render(
      timeFamilies,
      each((row) => row),
    ),
    render(diskFamilies, disks),
    render(spaceFamilies, spaces),
    render(networkFamilies, interfacesOf(tasks, machine)),
    render(gpuFamilies, [
      ...gpusOf({ id: '/' }, node),
      ...tasks.flatMap((task) => gpusOf(labelsOf(task), task)),
    ]),
    metric('machine_cpu_cores', 'gauge', [[{}, machine.cores]], 'Number of CPU cores of the machine.'),
    metric('machine_memory_bytes', 'gauge', [[{}, machine.memoryBytes]], 'Memory of the machine in bytes.'),
  );
}

function render<Source>(
  families: readonly Family<Source>[],
  sources: readonly (readonly [Labels, Source])[],
): string {
  const samplesOf = (read: Family<Source>[2]) =>
    sources.map(([labels, source]) => [labels, read(source)] as const);
  return joinMetrics(
    ...families.map(([name, type, read, help]) => metric(`container_${name}`, type, samplesOf(read), help)),
  );
}

function rowsOf(task: TaskUsage, machine: Machine): Row[] {
  const { record, measured } = task;
  const containers = runningIn(task).map(({ container, spec, life }) => ({
    labels: {
      ...labelsOf(task),
      container: spec.name,
      id: `/tasks/${record.uid}/${spec.name}`,
      image: spec.image,
      name: life.cid,
    },
    measured: container.measured,
    details: machine.detailsOf(record, life.cid),
    // During a resize, the spec has the desired resources and `life` has the applied ones.
    limits: containerLimits(
      { ...spec, resources: life.resources ?? spec.resources },
      machine.memoryBytes,
      record.task.spec,
    ),
    container,
  }));
  const limits = wholeTaskLimits(record.task.spec, machine.memoryBytes);
  return [{ labels: labelsOf(task), measured, details: machine.detailsOf(record), limits }, ...containers];
}

/**
 * Returns the interfaces of the node and of each task that has its own network. cAdvisor reports a pod's
 * traffic under its pause container, so queries select it with `image!=""` or `name!=""`. A task has no pause
 * container, and uses the image of its first container and its own UID in those labels.
 */
function interfacesOf(tasks: readonly TaskUsage[], machine: Machine): [Labels, InterfaceTraffic][] {
  const labelled = (labels: Labels, pid: number | 'self'): [Labels, InterfaceTraffic][] =>
    machine.trafficOf(pid).map((traffic) => [{ ...labels, interface: traffic.name }, traffic]);
  const ofTasks = tasks.flatMap((task) => {
    const {
      uid,
      task: { spec },
    } = task.record;
    const [first] = spec.hostNetwork === false ? runningIn(task) : [];
    return first
      ? labelled({ ...labelsOf(task), image: spec.containers[0]?.image, name: uid }, first.life.pid)
      : [];
  });
  return [...labelled({ id: '/' }, 'self'), ...ofTasks];
}

function gpusOf(labels: Labels, { gpus = [] }: Pick<TaskUsage, 'gpus'> = {}): [Labels, GpuUsage][] {
  return gpus.map((gpu) => [{ ...labels, gpu: gpu.uuid, model: gpu.model }, gpu]);
}

function runningIn({ record, containers }: TaskUsage) {
  return containers.flatMap((container) => {
    const own = record.containers.find(({ name }) => name === container.name);
    return own?.life.state === 'running'
      ? [{ container, spec: containerSpec(record, own), life: own.life }]
      : [];
  });
}

function labelsOf({ record: { task, uid } }: TaskUsage): Labels {
  const { namespace, name: pod } = task.metadata;
  return { container: '', id: `/tasks/${uid}`, image: '', name: '', namespace, pod };
}
