/** Converts API resource requests and limits to cgroup settings. Pure functions. */

import { deployerCommand } from '../../api/kinds/applications/application-names.ts';
import { isBuilder } from '../../api/kinds/images/builder-task.ts';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import { type QosClass, qosClass } from '../../api/kinds/tasks/task-qos.ts';
import { containerTotals } from '../../api/kinds/tasks/task-request.ts';
import { effectiveLimit } from '../../api/kinds/tasks/task-resources.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { isVirtualMachine } from '../../api/kinds/tasks/virtual-machine.ts';
import { milliCpu, resourceAmounts, wholeUnits } from '../../api/meta/quantity.ts';

export { qosClass };

export interface ContainerLimits {
  /** The CPU limit in millicores. If unset, CPU is unlimited. */
  cpuMilli?: number;
  /** The relative CPU weight, in cgroup v1 shares: 1024 is one core. */
  cpuShares: number;
  /** The memory limit. If unset, memory is unlimited. No swap is allowed on top of the limit. */
  memoryBytes?: number;
  /** The process limit. It is always set, so that a fork bomb cannot take down the node. */
  pids: number;
  /** The CPUs that the container may run on, in cpuset.cpus format. If unset, it may use all of them. */
  cpus?: string;
  /** The OOM score adjustment, from -997 (killed last) to 1000 (killed first). */
  oomScoreAdj: number;
}

const defaultPids = 1024;
export const cpuPeriodMicros = 100_000;
const minShares = 2;
/** The kernel's minimum CFS quota is one millisecond. */
const minQuotaMicros = 1000;

/** The fields of a task that affect the limits of its containers. */
type TaskSizes = Pick<TaskSpec, 'containers' | 'initContainers' | 'resources' | 'lent'>;

/**
 * Computes a container's cgroup limits. By default, the container is the only one of its task. As in the kubelet, a
 * container without a limit gets the task's, so that a program that reads its own cgroup finds one.
 */
export function containerLimits(
  container: Container,
  nodeMemoryBytes: number,
  task: TaskSizes = { containers: [container] },
): ContainerLimits {
  const limitOf = (name: string): string | number => effectiveLimit(task, container, name)?.amount ?? 0;
  const [cpuMilli, memoryBytes] = [milliCpu(limitOf('cpu')), wholeUnits(limitOf('memory'))];
  const { cpu = cpuMilli, memory = 0 } = resourceAmounts(container.resources.requests);
  return {
    ...(cpuMilli ? { cpuMilli } : {}),
    cpuShares: cpuShares(cpu),
    ...(memoryBytes ? { memoryBytes } : {}),
    pids: wholeUnits(limitOf('pids')) || defaultPids,
    oomScoreAdj:
      expendableScore(container) ??
      oomScoreAdj(oomQosClass(task), memory + spareMemoryShare(task), nodeMemoryBytes),
  };
}

/** Returns each container's equal share of the part of the task's memory request that no container requests. */
function spareMemoryShare(task: TaskSizes): number {
  const { memory: requested } = resourceAmounts(task.resources?.requests);
  if (!requested) return 0;
  const spare = requested - (containerTotals(task, 'requests')['memory'] ?? 0);
  return Math.floor(Math.max(0, spare) / (task.containers.length + (task.initContainers?.length ?? 0)));
}

export interface GroupLimits extends Omit<ContainerLimits, 'oomScoreAdj' | 'cpus'> {
  /** Whether the task runs at idle priority, using only CPU time that other tasks leave unused. */
  isIdle?: true;
}

/**
 * Returns the QoS class that determines OOM kill order. Tasks running on reclaimed (overcommitted) resources
 * count as BestEffort.
 */
function oomQosClass(spec: TaskSizes): QosClass {
  return spec.lent ? 'BestEffort' : qosClass(spec);
}

/**
 * Computes the limits of the task's cgroup. The limits must cover every set of containers that run at the
 * same time. Each init container runs together with the sidecars. Later, all main containers run together
 * with the sidecars. Task-level resources replace these sums. The overhead of the task's RuntimeClass raises the
 * limits that exist.
 */
export function wholeTaskLimits(
  spec: TaskSizes & Pick<TaskSpec, 'overhead' | 'runtimeHandler'>,
  nodeMemoryBytes: number,
): GroupLimits {
  const { containers, initContainers = [], resources, lent, overhead } = spec;
  const limitsOf = (parts: readonly Container[]): GroupLimits =>
    taskLimits(parts.map((part) => containerLimits(part, nodeMemoryBytes)));
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  const inits = initContainers.filter(({ restartPolicy }) => restartPolicy !== 'Always');
  const limits = inits
    .map((init) => limitsOf([init, ...sidecars]))
    .reduce(largerLimits, limitsOf([...containers, ...sidecars]));
  const [requested, shared] = [resourceAmounts(resources?.requests), resourceAmounts(resources?.limits)];
  if (requested['cpu'] !== undefined) limits.cpuShares = cpuShares(requested['cpu']);
  if (shared['cpu']) limits.cpuMilli = shared['cpu'];
  if (shared['memory']) limits.memoryBytes = shared['memory'];
  const { cpu = 0, memory = 0 } = resourceAmounts(overhead);
  if (cpu > 0) limits.cpuShares += cpuShares(cpu);
  if (limits.cpuMilli !== undefined) limits.cpuMilli += cpu;
  if (limits.memoryBytes !== undefined) limits.memoryBytes += memory;
  // The guest limits the containers' processes. The node sees only those of QEMU and virtiofsd.
  if (isVirtualMachine(spec.runtimeHandler)) limits.pids = defaultPids;
  return lent ? { ...limits, cpuShares: minShares, isIdle: true } : limits;
}

function largerLimits(one: GroupLimits, other: GroupLimits): GroupLimits {
  const larger = (name: 'cpuMilli' | 'memoryBytes') => {
    const [a, b] = [one[name], other[name]];
    return a === undefined || b === undefined ? {} : { [name]: Math.max(a, b) };
  };
  return {
    ...larger('cpuMilli'),
    ...larger('memoryBytes'),
    cpuShares: Math.max(one.cpuShares, other.cpuShares),
    pids: Math.max(one.pids, other.pids),
  };
}

/** Sums the limits of containers. The sum has a CPU or memory limit only if every container has one. */
export function taskLimits(parts: readonly ContainerLimits[]): GroupLimits {
  const sum = (values: (number | undefined)[]): number | undefined =>
    values.every((value) => value !== undefined)
      ? values.reduce((total, value) => total + value, 0)
      : undefined;
  const cpuMilli = sum(parts.map((part) => part.cpuMilli));
  const memoryBytes = sum(parts.map((part) => part.memoryBytes));
  return {
    ...(cpuMilli === undefined ? {} : { cpuMilli }),
    cpuShares: sum(parts.map((part) => part.cpuShares)) ?? minShares,
    ...(memoryBytes === undefined ? {} : { memoryBytes }),
    pids: sum(parts.map((part) => part.pids)) ?? defaultPids,
  };
}

export function cpuShares(requestMilli: number): number {
  return Math.max(minShares, Math.floor((requestMilli * 1024) / 1000));
}

export function cpuQuotaMicros(cpuMilli: number): number {
  return Math.max(minQuotaMicros, Math.floor((cpuMilli * cpuPeriodMicros) / 1000));
}

/** Returns the OOM score adjustment of a builder or a deployer. Their work can be repeated, so they are killed first. */
export function expendableScore(container: Container): number | undefined {
  if (isBuilder(container)) return 1000;
  return container.image === undefined && container.command?.[0] === deployerCommand ? 990 : undefined;
}

/**
 * The kubelet's scores go up to 1000, which leaves no room above them. With this gap, the kernel prefers a service's
 * process to a build's only if it is larger by a quarter of the memory.
 */
const bestEffortScore = 750;

/**
 * Returns the OOM score adjustment, in the kubelet's order. Guaranteed tasks are killed last, and BestEffort
 * tasks first. Burstable tasks are in between: the larger their memory request relative to the node's memory,
 * the later they are killed.
 */
function oomScoreAdj(qos: QosClass, memoryRequest: number, nodeMemoryBytes: number): number {
  if (qos === 'BestEffort') return bestEffortScore;
  if (qos === 'Guaranteed') return -997;
  return Math.min(
    bestEffortScore - 1,
    Math.max(3, Math.floor(bestEffortScore - (1000 * memoryRequest) / nodeMemoryBytes)),
  );
}
