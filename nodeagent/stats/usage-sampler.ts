/**
 * Samples the resource usage of the node, its tasks and their containers. The sampler reads the cgroup
 * counters every ten seconds, and also on request if the last sample is stale. It measures disk usage once a
 * minute. Samples are held in memory for five minutes.
 *
 *   counters → UsageWindow → /stats/summary, metrics, task status.usage, eviction
 *            → the meter in each task's record → task status.usageTotals
 */
import type { GpuUsage } from '../../api/kinds/nodes/usage-totals.ts';
import type { TaskStatus } from '../../api/kinds/tasks/task.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { sumBy } from '../../lib/sum.ts';
import { usageOfAllTasks } from '../cgroup/build-cgroup.ts';
import type { Cgroups, GroupUsage } from '../cgroup/cgroups.ts';
import type { GpuUsageTracker } from '../cpus-and-devices/gpus/gpu-usage.ts';
import { containerCgroup, taskCgroup } from '../hooks/cgroup.ts';
import { liveCid, type TaskRecord } from '../task/task-record.ts';
import { type DiskUsage, diskUsage } from './disk-usage.ts';
import { machineUsage } from './machine-usage.ts';
import { networkUsage } from './network-usage.ts';
import { meterExit, meterSample } from './usage-meter.ts';
import { quantities, type UsageMeasurement, UsageWindow } from './usage-window.ts';

export interface UsageSamplerOptions {
  /** Has no `peakBytes` on a node that measures processes instead of cgroups. */
  cgroups: Pick<Cgroups, 'usage'> & Partial<Pick<Cgroups, 'peakBytes'>>;
  gpus?: Pick<GpuUsageTracker, 'ofNode' | 'ofTask'>;
  /** The parent cgroup of all tasks: `/gantry/<node>`. */
  cgroupParent: string;
  /** Whether other nodes share this machine. If so, the node's usage is the sum of its tasks' usage. */
  sharedMachine: boolean;
  records: () => readonly TaskRecord[];
  directoriesOf: (record: TaskRecord) => TaskDirectories;
  /** Returns the directory that holds the files that a container has written, such as its writable layer. */
  filesOf: (cid: string) => string;
  logger: Logger;
  clock?: Clock;
}

/** A task's directories on disk, excluding its containers' writable layers. */
export interface TaskDirectories {
  /**
   * The directories to measure for the disk usage of each disk-backed emptyDir volume, keyed by volume name.
   */
  volumes: ReadonlyMap<string, string>;
  logs: ReadonlyMap<string, string>;
  /**
   * The task's directories other than its volume and log directories. A volume or log directory may be nested
   * inside one of these. Its files still count only once towards disk usage.
   */
  others: readonly string[];
}

interface ContainerFiles {
  name: string;
  startedAtMs: number;
  rootfs?: DiskUsage;
  logs?: DiskUsage;
}

interface ContainerStorage extends ContainerFiles {
  cid: string;
}

export interface ContainerUsage extends ContainerFiles {
  measured: UsageMeasurement;
}

export interface TaskStorage {
  record: TaskRecord;
  containers: ContainerStorage[];
  /** The total disk usage of the task's volumes, logs and writable layers. */
  disk?: DiskUsage;
  /** The usage of each disk-backed emptyDir volume, by name. */
  volumes: ReadonlyMap<string, DiskUsage>;
}

export interface TaskUsage extends Omit<TaskStorage, 'containers'> {
  measured: UsageMeasurement;
  containers: ContainerUsage[];
  gpus?: readonly GpuUsage[];
}

export interface NodeUsage {
  measured: UsageMeasurement;
  /** The combined usage of all tasks. */
  tasks: UsageMeasurement;
  gpus?: readonly GpuUsage[];
}

const intervalMs = 10_000;
const freshMs = 2000;
const diskIntervalMs = 60_000;
/**
 * The minimum time for which a task's usage must be sampled before it is reported in the task's status. A
 * shorter period would not be representative.
 */
const shortestStatusMs = 30_000;

type Series = Map<string, UsageWindow>;

export class UsageSampler {
  readonly #options: UsageSamplerOptions;
  readonly #clock: Clock;
  readonly #loop: Loop;
  readonly #diskLoop: Loop;
  readonly #node = new UsageWindow();
  readonly #allTasks = new UsageWindow();
  #tasks: Series = new Map();
  #containers: Series = new Map();
  #disk = new Map<string, DiskUsage>();
  #measuring: Promise<void> | undefined;
  readonly #stopped = new AbortController();
  #onSample: () => void = () => {};
  #onDisk: () => Promise<void> = async () => {};
  #sampledMs = Number.NEGATIVE_INFINITY;

  constructor(options: UsageSamplerOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    const loop = { clock: this.#clock, logger: options.logger };
    this.#loop = new Loop({ ...loop, name: 'usage', step: () => this.#sampleStep(), intervalMs });
    this.#diskLoop = new Loop({
      ...loop,
      name: 'disk-usage',
      intervalMs: diskIntervalMs,
      step: () => this.#diskStep(),
    });
  }

  start(): this {
    this.#loop.start();
    this.#diskLoop.start();
    return this;
  }

  /** Sets the callback that runs after each periodic sample. */
  onSample(listener: () => void): void {
    this.#onSample = listener;
  }

  /** Sets the callback that runs after each periodic disk measurement. */
  onDisk(listener: () => Promise<void>): void {
    this.#onDisk = listener;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#loop.stop(), this.#diskLoop.stop()]);
  }

  /** Takes a sample now, unless the last one is less than two seconds old. */
  async refresh(): Promise<void> {
    if (this.#clock.monotonicMs() - this.#sampledMs >= freshMs) await this.#sample();
  }

  /** Returns the node's latest usage, or undefined before the first sample. */
  node(): NodeUsage | undefined {
    const [measured, tasks] = [this.#node.latest, this.#allTasks.latest];
    return measured && tasks && { measured, tasks, gpus: this.#options.gpus?.ofNode };
  }

  /** Returns the latest usage of tasks that have live containers and have been sampled. */
  tasks(): TaskUsage[] {
    return this.storage().flatMap(({ record, containers, ...storage }) => {
      const measured = this.#tasks.get(record.uid)?.latest;
      const gpus = this.#options.gpus?.ofTask(record.uid);
      return measured
        ? [{ ...storage, record, measured, containers: this.#measuredOnly(containers), gpus }]
        : [];
    });
  }

  /**
   * Returns the last measured disk usage of each task that has live containers. A task is included even if
   * its CPU usage has not been sampled yet.
   */
  storage(): TaskStorage[] {
    return this.#options
      .records()
      .filter(isLive)
      .map((record) => {
        const directories = this.#options.directoriesOf(record);
        const disk = sumOf(this.#pathsOf(record).map((path) => this.#disk.get(path)));
        const containers = this.#containersOf(record, directories);
        const volumes = this.#measuredOf(directories.volumes);
        return { record, containers, volumes, ...(disk ? { disk } : {}) };
      });
  }

  /**
   * Returns the usage percentiles for a task's `status.usage`, or undefined if there are not enough samples
   * yet.
   */
  statusOf(uid: string): TaskStatus['usage'] {
    const quantiles = this.#tasks.get(uid)?.quantiles();
    if (!quantiles || quantiles.windowMs < shortestStatusMs) return undefined;
    const { p50, p95, p99, peak, windowMs } = quantiles;
    return {
      time: timestamp(this.#clock.now()),
      windowSeconds: Math.round(windowMs / 1000),
      p50: quantities(p50),
      p95: quantities(p95),
      p99: quantities(p99),
      peak: quantities(peak),
      ...this.#containersOfStatus(uid),
    };
  }

  /**
   * Returns the usage percentiles of each of the task's containers. Returns none if the task has only one
   * container, because that container's usage equals the task's.
   */
  #containersOfStatus(uid: string): Pick<NonNullable<TaskStatus['usage']>, 'containers'> {
    const all = this.#options.records().find((record) => record.uid === uid)?.containers ?? [];
    if (all.length < 2) return {};
    const containers = all.flatMap(({ name, life }) => {
      const percentiles = life.state === 'running' ? this.#containers.get(life.cid)?.quantiles() : undefined;
      if (!percentiles) return [];
      const { p50, p95, peak } = percentiles;
      return [{ name, p50: quantities(p50), p95: quantities(p95), peak: quantities(peak) }];
    });
    return { containers };
  }

  /** Completes a task's totals when a container has exited, so that they include a run between two samples. */
  countExit(record: TaskRecord, finishedAtMs: number): void {
    const { cgroups } = this.#options;
    const group = taskCgroup(this.#options, record);
    const reading = cgroups.peakBytes && { ...cgroups.usage(group), peakBytes: cgroups.peakBytes(group) };
    meterExit(record, reading, finishedAtMs);
  }

  /** Measures disk usage now. Concurrent callers share one measurement. */
  measureDisk(): Promise<void> {
    const paths = this.#options.records().flatMap((record) => this.#pathsOf(record));
    this.#measuring ??= diskUsage(paths, this.#stopped.signal)
      .then((usage) => {
        this.#disk = usage;
      })
      .finally(() => {
        this.#measuring = undefined;
      });
    return this.#measuring;
  }

  async #sampleStep(): Promise<void> {
    await this.#sample();
    this.#onSample();
  }

  async #diskStep(): Promise<void> {
    await this.measureDisk();
    await this.#onDisk();
  }

  async #sample(): Promise<void> {
    this.#sampledMs = this.#clock.monotonicMs();
    const { cgroups, cgroupParent, sharedMachine, records, gpus } = this.#options;
    const parent = usageOfAllTasks(cgroups, cgroupParent);
    this.#add(this.#allTasks, parent);
    const { diskBytes } = parent;
    this.#add(this.#node, {
      ...(sharedMachine ? parent : await machineUsage()),
      ...(diskBytes === undefined ? {} : { diskBytes }),
      ...networkUsage('self'),
    });
    const tasks: Series = new Map();
    const containers: Series = new Map();
    for (const record of records().filter(isLive)) {
      const group = taskCgroup(this.#options, record);
      // A task's containers share one network interface. All traffic on that interface is therefore
      // attributed to the task's first running container.
      const first = record.containers.find(({ life }) => life.state === 'running');
      const network = networkOf(record, first);
      const own = { key: record.uid, group, beganAtMs: record.startedAtMs };
      const usage = this.#measure(tasks, this.#tasks, own, network);
      if (usage) {
        const reading = { ...usage, peakBytes: cgroups.peakBytes?.(group) ?? 0 };
        meterSample(record, reading, { atMs: this.#clock.now(), gpus: gpus?.ofTask(record.uid) ?? [] });
      }
      for (const container of record.containers) {
        const { life } = container;
        if (life.state !== 'running') continue;
        const { cid, startedAtMs: beganAtMs } = life;
        // If all containers share one cgroup, as in a sandbox, report its usage under the first container.
        const path = container === first ? containerCgroup(this.#options, record, cid) : `${group}/${cid}`;
        const part = { key: cid, group: path, beganAtMs };
        this.#measure(containers, this.#containers, part, container === first ? network : {});
      }
    }
    [this.#tasks, this.#containers] = [tasks, containers];
  }

  #measure(
    next: Series,
    before: Series,
    { key, group, beganAtMs }: { key: string; group: string; beganAtMs: number },
    network: Pick<GroupUsage, 'networkBytes'>,
  ): GroupUsage | undefined {
    const usage = { ...this.#options.cgroups.usage(group), ...network };
    // Skip a cgroup that reports zero CPU time. Either nothing has run in it yet, or it has been deleted.
    if (usage.cpuNanos === 0) return undefined;
    const ageMs = Math.max(0, this.#clock.now() - beganAtMs);
    const window = before.get(key) ?? new UsageWindow(this.#clock.monotonicMs() - ageMs);
    this.#add(window, usage);
    next.set(key, window);
    return usage;
  }

  #add(window: UsageWindow, usage: GroupUsage): void {
    window.add({ monotonicMs: this.#clock.monotonicMs(), atMs: this.#clock.now(), usage });
  }

  #containersOf(record: TaskRecord, directories: TaskDirectories): ContainerStorage[] {
    const logsOf = this.#measuredOf(directories.logs);
    return record.containers.flatMap(({ name, life }) => {
      if (life.state !== 'running') return [];
      const rootfs = this.#disk.get(this.#options.filesOf(life.cid));
      const { cid, startedAtMs } = life;
      const logs = logsOf.get(name);
      return [{ name, cid, startedAtMs, ...(rootfs ? { rootfs } : {}), ...(logs ? { logs } : {}) }];
    });
  }

  #measuredOnly(containers: readonly ContainerStorage[]): ContainerUsage[] {
    return containers.flatMap(({ cid, ...container }) => {
      const measured = this.#containers.get(cid)?.latest;
      return measured ? [{ ...container, measured }] : [];
    });
  }

  #measuredOf(directories: ReadonlyMap<string, string>): Map<string, DiskUsage> {
    return new Map(
      [...directories].flatMap(([name, path]): [string, DiskUsage][] => {
        const usage = this.#disk.get(path);
        return usage ? [[name, usage]] : [];
      }),
    );
  }

  /**
   * Returns the task's paths whose disk usage is measured. If a file is under several of the paths, `du`
   * counts it only for the first one. Nested directories therefore come before the directories that contain
   * them.
   */
  #pathsOf(record: TaskRecord): string[] {
    const { filesOf, directoriesOf } = this.#options;
    const { volumes, logs, others } = directoriesOf(record);
    const cids = record.containers.flatMap((container) => liveCid(container) ?? []);
    return [...volumes.values(), ...logs.values(), ...others, ...cids.map(filesOf)];
  }
}

/** Returns a task's network usage. It cannot be measured for a task that uses the host network. */
function networkOf(
  { task }: TaskRecord,
  first: TaskRecord['containers'][number] | undefined,
): Pick<GroupUsage, 'networkBytes'> {
  const isOwn = task.spec.hostNetwork === false;
  return isOwn && first?.life.state === 'running' ? networkUsage(first.life.pid) : {};
}

function isLive({ containers }: TaskRecord): boolean {
  return containers.some((container) => liveCid(container) !== undefined);
}

function sumOf(parts: readonly (DiskUsage | undefined)[]): DiskUsage | undefined {
  const known = parts.filter((part) => part !== undefined);
  if (known.length === 0) return undefined;
  return { usedBytes: sumBy(known, (part) => part.usedBytes), inodes: sumBy(known, (part) => part.inodes) };
}
