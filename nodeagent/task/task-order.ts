/**
 * Defines the order in which a task's containers start and stop. Does no I/O.
 *
 * Init containers run one at a time, and each must succeed before the next starts. A sidecar is an init
 * container that keeps running instead. Then all main containers start together. After the last main
 * container terminates, the sidecars stop in reverse order. A final container is a main container that waits
 * until the others have succeeded, and never starts if one of them fails.
 *
 * Ephemeral containers start immediately and stop with the main containers. If an init container fails and is
 * not retried, the task fails. After a reboot, or after the task loses its network, the unfinished containers
 * start again in the same order.
 */
import { type ContainerRecord, killTimeMs, liveCid, type Stop, type TaskRecord } from './task-record.ts';

export const isMain = ({ role }: ContainerRecord): boolean => role === undefined;

/**
 * Reports whether this is an ephemeral (debug) container. Other containers never wait for an ephemeral
 * container.
 */
export const isEphemeral = ({ role }: ContainerRecord): boolean => role === 'ephemeral';

export const isInit = ({ role }: ContainerRecord): boolean => role === 'init' || role === 'sidecar';

/** Reports whether an init container or sidecar no longer blocks the start of the next container. */
export function isInitialised({ role, life }: ContainerRecord): boolean {
  if (life.state === 'ended') return role === 'sidecar' || life.termination.exitCode === 0;
  return role === 'sidecar' && hasStarted({ life });
}

/**
 * Reports whether the container is running and has passed its postStart hook and startup probe, if it has
 * them.
 */
export function hasStarted({ life }: Pick<ContainerRecord, 'life'>): boolean {
  return life.state === 'running' && !life.isBeginning && (life.health?.started ?? true);
}

/**
 * Reports whether the container may start now. On its first start, a container must wait until the init
 * containers before it are done. On an ordinary restart, it does not wait for them.
 */
export function mayStart(
  { containers, lost }: Pick<TaskRecord, 'containers' | 'lost'>,
  container: ContainerRecord,
): boolean {
  if (lost) return false;
  if (container.isFinal && !othersOf(containers, container).every(hasExitedWithZero)) return false;
  if ((container.starts > 0 && !container.waitsAgain) || isEphemeral(container)) return true;
  const before = isMain(container) ? containers : containers.slice(0, containers.indexOf(container));
  return before.every((each) => isMain(each) || isEphemeral(each) || isInitialised(each));
}

/**
 * Prepares a task to start over after it lost its sandbox (its network or memory-backed volumes). Containers
 * that are waiting to restart skip their backoff. If a main container is going to restart, the init
 * containers run again first, because their work was lost with the sandbox.
 */
export function reinitializeTask(record: TaskRecord): void {
  delete record.lost;
  const { containers } = record;
  for (const { life } of containers) if (life.state === 'waiting') life.retryAtMs = 0;
  // After a reboot, a program often crashes once because its database is still starting. As with the kubelet, crashes
  // from before the reboot must not turn that into a wait of minutes.
  for (const container of containers) container.failures = 0;
  const isAwaited = (each: ContainerRecord): boolean =>
    each.life.state === 'waiting' && !isEnding(record, each);
  if (!containers.some(isInit) || !containers.some((each) => isMain(each) && isAwaited(each))) return;
  for (const container of containers) {
    const { life, role } = container;
    const isDone = role === 'init' && life.state === 'ended';
    if (isDone) container.last = life.termination;
    if (isEphemeral(container) || !(isDone || life.state === 'waiting')) continue;
    container.life = { state: 'waiting', reason: 'TaskInitializing', retryAtMs: 0 };
    container.waitsAgain = true;
    // Clear the container's devices and CPUs, so that they are allocated again when it starts. After an init
    // container finished, its devices and CPUs may have been assigned to another task.
    delete container.devices;
    delete container.cpus;
  }
}

/**
 * Reports whether the container may be sent its stop signal now. When the whole task stops or restarts, a
 * sidecar is signalled only after all containers that start later than the sidecar have stopped.
 */
export function mayStop(record: TaskRecord, container: ContainerRecord): boolean {
  const isAlone = !record.lost && !isEnding(record, container);
  if (container.role !== 'sidecar' || isAlone) return true;
  const after = record.containers.slice(record.containers.indexOf(container) + 1);
  return after.every((each) => liveCid(each) === undefined);
}

/**
 * Returns the stop request that applies to a container. A stop can be requested for the container alone or
 * for its whole task. If both were requested, the one with the earlier kill deadline applies.
 */
export function stopOf(record: TaskRecord, container: ContainerRecord): Stop | undefined {
  const own = container.life.state === 'running' ? container.life.stop : undefined;
  const common = taskStop(record, container);
  if (!common || !own) return common ?? own;
  return killTimeMs(own) < killTimeMs(common) ? own : common;
}

/**
 * Reports whether the container must stop without being restarted, because its task is stopping or finished.
 */
export function isEnding(record: TaskRecord, container: ContainerRecord): boolean {
  return taskStop(record, container) !== undefined;
}

function taskStop(record: TaskRecord, container: ContainerRecord): Stop | undefined {
  if (record.stop) return record.stop;
  const graceSeconds = record.task.spec.terminationGracePeriodSeconds;
  const failedAtMs = initFailureMs(record);
  if (failedAtMs !== undefined) return { sinceMs: failedAtMs, graceSeconds };
  const mains = record.containers.filter(isMain);
  if (isForfeited(record, container)) return { sinceMs: Math.max(...mains.map(endTimeMs)), graceSeconds };
  const outlivesNone = container.role === 'sidecar' || isEphemeral(container);
  if (!outlivesNone || mains.some(({ life }) => life.state !== 'ended')) return undefined;
  return { sinceMs: Math.max(...mains.map(endTimeMs)), graceSeconds };
}

/** Reports whether this is a final container that will never start, because another main container has failed. */
export function isForfeited({ containers }: TaskRecord, container: ContainerRecord): boolean {
  if (!container.isFinal) return false;
  return othersOf(containers, container).some(
    (each) => each.life.state === 'ended' && !hasExitedWithZero(each),
  );
}

function othersOf(containers: readonly ContainerRecord[], container: ContainerRecord): ContainerRecord[] {
  return containers.filter((each) => isMain(each) && each !== container);
}

function hasExitedWithZero({ life }: ContainerRecord): boolean {
  return life.state === 'ended' && life.termination.exitCode === 0;
}

function initFailureMs({ containers }: TaskRecord): number | undefined {
  const failed = containers.find(
    ({ role, life }) => role === 'init' && life.state === 'ended' && life.termination.exitCode !== 0,
  );
  return failed && endTimeMs(failed);
}

function endTimeMs({ life }: ContainerRecord): number {
  return life.state === 'ended' ? (life.knownSinceMs ?? life.termination.finishedAtMs) : 0;
}
