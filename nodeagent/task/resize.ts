/**
 * Resizes a task's running containers to the resources that were admitted for the task. A container is
 * resized in place, unless its resizePolicy requires a restart. This code runs in the task's sync loop.
 *
 * Invariant: the limits of the task's cgroup are never below those of a container. When resources grow, the
 * task's limits are raised first. When resources shrink, the task's limits are lowered last.
 */

import { isDeepStrictEqual } from 'node:util';
import { networkRates } from '../../api/kinds/tasks/bandwidth.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { formatBytes, resourceAmounts } from '../../api/meta/quantity.ts';
import { limitDisk } from '../cgroup/disk-limit.ts';
import { containerCgroup, taskCgroup } from '../hooks/cgroup.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { containerLimits, wholeTaskLimits } from './limits.ts';
import type { TaskContext } from './task-context.ts';
import { type ContainerRecord, containerSpec, type TaskRecord } from './task-record.ts';

type Resources = Container['resources'];
type Running = Extract<ContainerRecord['life'], { state: 'running' }>;

export type ResizeDecision =
  | { do: 'nothing' | 'apply' | 'restart' }
  /** The container uses more memory than its new limit, so the resize must wait. */
  | { do: 'wait'; message: string };

/** Decides how to resize a container. `usedBytes` is its memory working set. Has no side effects. */
export function decideResize(current: Resources, container: Container, usedBytes: number): ResizeDecision {
  const wanted = container.resources;
  if (isDeepStrictEqual(current, wanted)) return { do: 'nothing' };
  const changed = ['cpu', 'memory'].filter(
    (name) =>
      current.limits?.[name] !== wanted.limits?.[name] ||
      current.requests?.[name] !== wanted.requests?.[name],
  );
  const wantsRestart = (container.resizePolicy ?? []).some(
    ({ resourceName, restartPolicy }) =>
      restartPolicy === 'RestartContainer' && changed.includes(resourceName),
  );
  if (wantsRestart) return { do: 'restart' };
  const [before, limit] = [
    resourceAmounts(current.limits)['memory'],
    resourceAmounts(wanted.limits)['memory'],
  ];
  const shrinks = limit !== undefined && (before === undefined || limit < before);
  if (shrinks && usedBytes >= limit) {
    const used = formatBytes(Math.ceil(usedBytes / 1024) * 1024);
    return {
      do: 'wait',
      message: `container ${container.name} uses ${used} of memory, more than its new limit of ${wanted.limits?.['memory']}; the resize waits until usage drops below that limit`,
    };
  }
  return { do: 'apply' };
}

export interface ResizerOptions extends Omit<TaskContext, 'clock'> {
  runtime: Pick<Runtime, 'update'>;
  nowMs: () => number;
}

export class Resizer {
  readonly #record: TaskRecord;
  readonly #options: ResizerOptions;

  constructor(record: TaskRecord, options: ResizerOptions) {
    this.#record = record;
    this.#options = options;
  }

  async sync(): Promise<void> {
    const open = this.#record.containers.flatMap((container) => {
      const { life } = container;
      // Return early if the container has no pending resize, to avoid reading its memory usage. That one read
      // would cost more than all the rest of a sync that has nothing to do.
      if (isInPlace(this.#record, container)) return [];
      if (life.state !== 'running' || life.stop || !life.resources) return [];
      const spec = containerSpec(this.#record, container);
      const decision = decideResize(life.resources, spec, this.#usedBytes(life.cid, spec));
      return [{ container, life, spec, decision }];
    });
    if (open.length === 0) return;
    if (open.some(({ decision }) => decision.do === 'apply')) await this.#limitTask('loosen');
    for (const { life, spec, decision } of open) await this.#act(life, spec, decision);
    if (this.#record.containers.every((container) => isInPlace(this.#record, container))) {
      await this.#limitTask('exact');
      await this.#options.node.networks?.limit(this.#record.uid, networkRates(this.#record.task));
    }
    await this.#options.save();
  }

  async #act(life: Running, spec: Container, decision: ResizeDecision): Promise<void> {
    const { node, runtime, onEvent, nowMs } = this.#options;
    const before = life.resizeProblem;
    delete life.resizeProblem;
    if (decision.do === 'wait') life.resizeProblem = decision.message;
    if (decision.do === 'restart') {
      const { terminationGracePeriodSeconds: graceSeconds } = this.#record.task.spec;
      const message = 'restarted to apply new resource requests or limits';
      life.stop = { sinceMs: nowMs(), graceSeconds, message, isInterruption: true };
    }
    if (decision.do === 'apply') {
      const limits = containerLimits(spec, node.memoryBytes, this.#record.task.spec);
      const problem =
        (await runtime.update(life.cid, limits)) ?? (await limitDisk(node, this.#record, spec, life.cid));
      if (problem === undefined) {
        life.resources = spec.resources;
        onEvent('Normal', 'Resized', `container ${spec.name} was resized`);
      } else life.resizeProblem = `container ${spec.name}: ${problem}`;
    }
    const { resizeProblem } = life;
    if (resizeProblem && !before) onEvent('Warning', 'ResizeError', resizeProblem);
  }

  /**
   * Sets the limits of the cgroup that encloses all of a task's containers. A resize calls this twice, so
   * that these limits never squeeze a container:
   * - Before the containers are resized, `'loosen'` applies the larger of each old and new limit.
   * - After all containers are resized, `'exact'` applies the new limits.
   */
  async #limitTask(how: 'loosen' | 'exact'): Promise<void> {
    const { node } = this.#options;
    if (!node.cgroups) return;
    const { task, containers } = this.#record;
    const exact = wholeTaskLimits(task.spec, node.memoryBytes);
    const now = task.spec.containers.map((container) => {
      const life = containers.find(({ name }) => name === container.name)?.life;
      return life?.state === 'running' && life.resources
        ? { ...container, resources: life.resources }
        : container;
    });
    const before = wholeTaskLimits({ ...task.spec, containers: now }, node.memoryBytes);
    const both = (name: 'cpuMilli' | 'memoryBytes') =>
      exact[name] === undefined || before[name] === undefined
        ? {}
        : { [name]: Math.max(exact[name], before[name]) };
    const { cpuMilli: _cpu, memoryBytes: _memory, ...others } = exact;
    const loose = { ...others, ...both('cpuMilli'), ...both('memoryBytes') };
    await node.cgroups.limit(taskCgroup(node, this.#record), how === 'exact' ? exact : loose);
  }

  #usedBytes(cid: string, { resources }: Container): number {
    const { node } = this.#options;
    const { spec } = this.#record.task;
    const used = node.cgroups?.usage(containerCgroup(node, this.#record, cid)).workingSetBytes ?? 0;
    if (!runtimeTypeOf(spec.runtimeHandler).hasOwnKernel) return used;
    // The node sees only the whole sandbox's usage. Subtract the overhead and the other containers' limits.
    const { memoryBytes: taskLimit = Infinity } = wholeTaskLimits(spec, node.memoryBytes);
    const { memory: ownLimit = 0 } = resourceAmounts(resources.limits);
    return Math.max(0, used - (taskLimit - ownLimit));
  }
}

/**
 * Returns true if the container has no pending resize. That is the case if it already runs with the resources
 * that the node has admitted for it, or if it is not running.
 */
export function isInPlace(record: Pick<TaskRecord, 'task'>, container: ContainerRecord): boolean {
  const { life } = container;
  if (life.state !== 'running' || !life.resources) return true;
  return isDeepStrictEqual(life.resources, containerSpec(record, container).resources);
}
