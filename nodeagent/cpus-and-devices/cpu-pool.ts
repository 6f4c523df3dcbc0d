/**
 * Assigns exclusive CPUs to containers, like the kubelet's static CPU policy. A container qualifies if it
 * requests whole CPUs and its task has the Guaranteed QoS class. All other containers share the remaining
 * CPUs.
 *
 * Invariant: the agent saves an assignment in the task's on-disk record before the container starts. From
 * then on, no other container is placed on those CPUs. Containers that were already using them are moved to
 * other CPUs.
 */

import { exclusiveCpuCount } from '../../api/kinds/tasks/task-qos.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { holderId } from '../runtime/shared-processes.ts';
import { type ContainerRecord, liveCid, type TaskRecord } from '../task/task-record.ts';
import { chooseCpus } from './choose-cpus.ts';
import { formatCpuList, parseCpuList } from './cpu-list.ts';

export interface CpuPoolOptions {
  /** Maps each logical CPU of the machine to its physical core. */
  cpus: ReadonlyMap<number, string>;
  /**
   * The number of CPUs that are never assigned exclusively to a container. They are taken from the start of
   * the machine's CPU list.
   */
  reserved: number;
  records: () => readonly TaskRecord[];
  cgroups: Pick<Cgroups, 'cpus' | 'setCpus'>;
  /** Returns the task's cgroup path, which is the parent of its containers' cgroups. */
  groupOf: (record: TaskRecord) => string;
  logger: Logger;
}

/** How often the CPUs of exited containers are returned to the shared pool. */
const settleMs = 10_000;

export class CpuPool {
  readonly #options: CpuPoolOptions;
  readonly #all: readonly number[];
  readonly #loop: Loop;

  constructor(options: CpuPoolOptions) {
    this.#options = options;
    this.#all = [...options.cpus.keys()];
    const step = () => this.#settle();
    this.#loop = new Loop({ name: 'cpu-pool', step, intervalMs: settleMs, logger: options.logger });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Returns the CPUs that the container must run on, in cpuset.cpus format. Any exclusive CPUs are also
   * stored in the task's on-disk record. Returns undefined if too few CPUs are free.
   */
  async assign(task: TaskRecord, container: Container, own: ContainerRecord): Promise<string | undefined> {
    const count = exclusiveCpuCount(task.task.spec, container);
    if (count === 0) delete own.cpus;
    else if (own.cpus === undefined || parseCpuList(own.cpus).length !== count) {
      const taken = this.#taken(own);
      const free = this.#all.slice(this.#options.reserved).filter((cpu) => !taken.has(cpu));
      const chosen = chooseCpus(free, count, (cpu) => this.#options.cpus.get(cpu) ?? '');
      if (!chosen) return undefined;
      own.cpus = formatCpuList(chosen);
    }
    await this.#settle();
    return own.cpus ?? this.#shared();
  }

  /**
   * Returns the CPUs that are assigned exclusively to some container. If a container is passed in, its CPUs
   * are not included, so that it can get them again when its CPU count changes.
   */
  #taken(own?: ContainerRecord): Set<number> {
    const held = this.#options
      .records()
      .flatMap(({ containers }) => containers)
      .filter((container) => container !== own && container.life.state !== 'ended');
    return new Set(held.flatMap(({ cpus = '' }) => parseCpuList(cpus)));
  }

  #shared(): string {
    const taken = this.#taken();
    return formatCpuList(this.#all.filter((cpu) => !taken.has(cpu)));
  }

  /**
   * Confines each running container to the right CPUs: its exclusive CPUs if it has any, and otherwise the
   * shared pool. The current cpuset is read from the kernel each time, so that a failed write or an outside
   * change is also corrected.
   */
  async #settle(): Promise<void> {
    const { records, cgroups, groupOf, logger } = this.#options;
    const shared = this.#shared();
    for (const record of records()) {
      for (const { cid, wanted } of cpusetsOf(record, shared)) {
        const path = `${groupOf(record)}/${cid}`;
        const present = cgroups.cpus(path);
        // `present` is the container's current cpuset. It is undefined if the container has not started yet
        // or has exited.
        if (present === undefined || present === wanted) continue;
        await cgroups.setCpus(path, wanted).catch((error: unknown) => {
          logger.warn(
            { cid, wanted, err: error },
            'failed to update the cpuset of a container; it stays on its current CPUs',
          );
        });
      }
    }
  }
}

/** Returns the cpuset of each live container. A sandboxed task gets one cpuset, the union of them all. */
function cpusetsOf({ uid, task, containers }: TaskRecord, shared: string): { cid: string; wanted: string }[] {
  const live = containers.flatMap((container) => {
    const cid = liveCid(container);
    return cid === undefined ? [] : [{ cid, wanted: container.cpus ?? shared }];
  });
  if (live.length === 0 || !runtimeTypeOf(task.spec.runtimeHandler).hasOwnKernel) return live;
  const all = new Set(live.flatMap(({ wanted }) => parseCpuList(wanted)));
  return [{ cid: holderId(uid), wanted: formatCpuList([...all].sort((left, right) => left - right)) }];
}
