/**
 * The agent's on-disk record of a task. It has enough state to recover from a crash, and to run and restart
 * the task while the control plane is unreachable.
 *
 * Invariant: a container's ID is saved in the record before the container is created. A container that no
 * record references is an orphan and is removed.
 */

import { finalContainerAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import type { UsageTotals } from '../../api/kinds/nodes/usage-totals.ts';
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskOutputs } from '../../api/kinds/tasks/output-values.ts';
import type { PullFailure } from '../../api/kinds/tasks/pull-failure.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { PluginAllocation } from '../cpus-and-devices/device-plugins/plugin-allocation.ts';
import type { Endpoint } from '../executors/endpoint.ts';
import type { FatalProbe, Health } from '../probes/decide-probe.ts';
import type { ContainerStartFailure, UserRange } from '../runtime/runtime.ts';

/** Describes how a container terminated. */
export interface Termination {
  cid: string;
  exitCode: number;
  /**
   * The termination reason, such as Completed, Error, OOMKilled, ContainerCannotRun or
   * ContainerStatusUnknown.
   */
  reason: string;
  message?: string;
  startedAtMs?: number;
  finishedAtMs: number;
  /**
   * Set if the node caused the exit, by stopping the container or by going down. Such an exit does not count
   * as a failure of the container.
   */
  isInterruption?: true;
  /** The probe whose failure made the agent stop the container. */
  failedProbe?: FatalProbe;
  /** Set if that probe timed out while the container waited for CPU. */
  isStarved?: true;
  /** The highest memory usage, if the kernel killed a process for lack of memory and reports that usage. */
  peakMemoryBytes?: number | undefined;
}

export type ContainerLife =
  /** The container is not running. It will be started at `retryAtMs`, or immediately if `retryAtMs` is 0. */
  | { state: 'waiting'; reason: string; message?: string; retryAtMs: number; pullFailure?: PullFailure }
  /** The container is being created, and its process is not running yet. */
  | { state: 'starting'; cid: string }
  | {
      state: 'running';
      cid: string;
      pid: number;
      startedAtMs: number;
      imageID?: string;
      /** The image that the container's spec named when the container was started. */
      image?: string;
      /**
       * The resource requests and limits that are currently applied to the container. While a resize is
       * pending, they differ from those in the container's spec.
       */
      resources?: Container['resources'];
      /** The reason that a pending resize has not been applied. */
      resizeProblem?: string;
      /** The latest probe results. Unset if the container has no probes. */
      health?: Health;
      /** Says which of the container's volumes does not work. The container is not ready meanwhile. */
      volumeProblem?: string | undefined;
      /** The name of the volume that had the latest problem. */
      problemVolume?: string;
      /** Whether that problem is missing data. The records of earlier releases have only the text. */
      lacksData?: boolean;
      /**
       * A request to stop only this container, for example after a failed liveness probe. It holds the
       * reason, the start time and the grace period. The container is afterwards restarted according to its
       * restart policy.
       */
      stop?: ContainerStop;
      /** True once the kernel has killed a process of this script for lack of memory. */
      hadOomKill?: boolean;
      /** True until the postStart hook has finished. */
      isBeginning?: boolean;
      /** True once the preStop hook has finished. */
      isPrepared?: boolean;
      /** When the stop signal was sent. SIGKILL follows after the grace period. */
      signalledAtMs?: number;
    }
  /**
   * The container has terminated and will not restart.
   *
   * `knownSinceMs` is when the agent noticed the exit. If this exit ends the task, the grace period for
   * stopping the task's sidecars counts from that time.
   */
  | { state: 'ended'; termination: Termination; knownSinceMs?: number };

export interface ContainerRecord {
  name: string;
  /**
   * The container's role, which is unset for a main container. A sidecar is an init container that keeps
   * running. An ephemeral container is one that was added while the task was running.
   */
  role?: 'init' | 'sidecar' | 'ephemeral';
  /** Set for a main container that starts only after the other main containers have succeeded. */
  isFinal?: true;
  life: ContainerLife;
  /** The number of times that the container has been created. Log files are named by this counter. */
  starts: number;
  restartCount: number;
  /**
   * True if the container has to wait for the init containers a second time, because the whole task is
   * restarting.
   */
  waitsAgain?: true;
  /**
   * The number of times in a row that the container exited soon after it started. It determines the restart
   * backoff. Failed attempts to create the container have a separate backoff, and are counted in the next
   * field.
   */
  failures: number;
  refusals: number;
  last?: Termination;
  /** The signal that stops the container. Defaults to `TERM`. */
  stopSignal?: string;
  /** The allocated devices, as CDI names (`vendor.com/class=name`). */
  devices?: string[];
  /** The devices allocated from device plugins, by resource name. */
  pluginDevices?: Record<string, PluginAllocation>;
  /** The CPUs allocated exclusively to this container, such as `2-3`. */
  cpus?: string;
}

export interface Stop {
  sinceMs: number;
  graceSeconds: number;
}

export interface ContainerStop extends Stop {
  /** A human-readable reason for stopping the container. It becomes the container's termination message. */
  message: string;
  /**
   * Set if the agent stops the container for an external reason, such as an image change or a resize. The
   * exit then does not count as a failure.
   */
  isInterruption?: true;
  failedProbe?: FatalProbe;
  isStarved?: true | undefined;
  /**
   * Set if the container is being stopped in order to be replaced, for example because its image has changed.
   * The container then restarts regardless of its restart policy.
   */
  isReplacement?: true;
}

/** Records why a task's sandbox (its network or memory-backed volumes) was lost. */
export interface SandboxLoss {
  reason: 'StoppedWithCluster' | 'StoppedWithMachine' | 'SandboxChanged';
  message: string;
}

/** Records that the node evicted the task. `message` is a human-readable explanation. */
export interface Eviction {
  reason: 'Evicted' | 'RoomReclaimed' | 'NodeShutdown' | 'DeadlineExceeded' | 'ExecutorSilent';
  message: string;
  /**
   * True if the task itself caused the eviction, for example by exceeding its ephemeral-storage limit or its
   * activeDeadlineSeconds.
   */
  isOwnFault?: true;
}

/**
 * The maximum grace period of an evicted task. The period is capped because the node needs the task's
 * resources back.
 */
export const longestEvictionSeconds = 120;

/** What a task has used so far, and the last reading of its counters (stats/usage-meter.ts). */
export interface UsageMeter {
  totals: Omit<UsageTotals, 'time'>;
  last: { atMs: number; cpuNanos: number; workingSetBytes: number; peakBytes: number; starts: number };
}

export interface TaskRecord {
  uid: string;
  /** The latest version of the Task object seen by the agent. */
  task: Task;
  startedAtMs: number;
  /** The task's IP address. Unset if it uses the host network. */
  address?: string;
  /** The task's address in the other IP family, on a dual-stack network. */
  secondAddress?: string;
  containers: ContainerRecord[];
  listeningPorts?: Task['status']['listeningPorts'];
  connectedServices?: Task['status']['connectedServices'];
  /** The machine's boot ID when the agent last managed this task, used to detect reboots. */
  bootId?: string;
  /**
   * The reason why the task lost its sandbox (its network or memory-backed volumes), for example a reboot.
   * The agent reinitializes such a task once all its containers have exited.
   */
  lost?: SandboxLoss;
  /** The host ID range of the task's user namespace, shared by all its containers and volumes. */
  userRange?: UserRange;
  /** The digest that each `image` volume has resolved to, by the volume's name. */
  volumeImages?: Record<string, string>;
  /**
   * The time at which the agent began to stop the task, and the task's grace period. Unset until the task
   * must stop, for example because it was deleted.
   */
  stop?: Stop;
  /**
   * The reason and message with which the agent evicted the task or refused to admit it. For example, the
   * node ran out of memory or is shutting down.
   */
  eviction?: Eviction;
  /**
   * The reason and message for a task that failed because one of its containers can never start on this node.
   * For example, the task has runPolicy AtMostOnce, which requires cgroups, and the node does not use
   * cgroups.
   */
  refusal?: Pick<ContainerStartFailure, 'reason' | 'message'>;
  /**
   * Whether the control plane has confirmed that the task may run on this node. Applies only to tasks with
   * runPolicy AtMostOnce.
   */
  isClaimed?: boolean;
  /** Set to a human-readable reason if the task was stopped because the node's lease expired. */
  fenced?: string;
  /** Set if the task is a Mesos executor. The executor connects to this endpoint to reach the node agent. */
  executor?: Endpoint;
  /** The task's outputs, as they were when the latest of its main containers succeeded. */
  outputs?: TaskOutputs;
  /** Unset until the task has been measured. */
  meter?: UsageMeter;
  /** Whether all of the task's resources on the node, except this record and its logs, have been removed. */
  cleaned?: boolean;
}

export function newRecord(task: Task, nowMs: number): TaskRecord {
  return {
    uid: task.metadata.uid ?? '',
    task,
    startedAtMs: nowMs,
    containers: newContainers(task),
  };
}

/** Creates the container records of a new task, with init containers first and in order. */
function newContainers({ metadata, spec }: Task): ContainerRecord[] {
  const inits = spec.initContainers ?? [];
  const final = metadata.annotations?.[finalContainerAnnotation];
  const reason = inits.length > 0 ? 'TaskInitializing' : 'ContainerCreating';
  return [
    ...inits.map(({ name, restartPolicy }): ContainerRecord => {
      const role = restartPolicy === 'Always' ? 'sidecar' : 'init';
      return { name, role, life: { state: 'waiting', reason, retryAtMs: 0 }, ...fresh };
    }),
    ...spec.containers.map(
      ({ name }): ContainerRecord => ({
        name,
        life: { state: 'waiting', reason, retryAtMs: 0 },
        ...fresh,
        ...(name === final ? { isFinal: true } : {}),
      }),
    ),
    ...newEphemeral(spec, []),
  ];
}

const fresh = { starts: 0, restartCount: 0, failures: 0, refusals: 0 };

function newEphemeral(
  { ephemeralContainers = [] }: Task['spec'],
  known: readonly string[],
): ContainerRecord[] {
  const added = ephemeralContainers.filter(({ name }) => !known.includes(name));
  return added.map(({ name }) => ({
    name,
    role: 'ephemeral',
    ...fresh,
    life: { state: 'waiting', reason: 'ContainerCreating', retryAtMs: 0 },
  }));
}

/** Adds any new ephemeral containers in the task's spec to the agent's local state of the task. */
export function addEphemeral(record: TaskRecord): void {
  const known = record.containers.map(({ name }) => name);
  if (!record.stop) record.containers.push(...newEphemeral(record.task.spec, known));
}

/**
 * Returns a container ID that is never reused, made of the task's UID, the container's index and its start
 * count.
 */
export function containerId(record: TaskRecord, container: ContainerRecord): string {
  const uid = record.uid.replaceAll('-', '').slice(0, 16).toLowerCase();
  return `${uid}-${record.containers.indexOf(container)}-${container.starts}`;
}

export function containerSpec({ task }: Pick<TaskRecord, 'task'>, { name }: ContainerRecord): Container {
  const { initContainers = [], containers, ephemeralContainers = [] } = task.spec;
  const all: Container[] = [...initContainers, ...containers, ...ephemeralContainers];
  const found = all.find((container) => container.name === name);
  if (!found) throw new Error(`task ${task.metadata.name} has no container ${name}`);
  return found;
}

/** Returns the record of the task with this UID, namespace and name. Throws ApiError NotFound if there is none. */
export function taskRecordOf(
  records: readonly TaskRecord[],
  { namespace, name, uid }: { namespace: string; name: string; uid: string | null },
): TaskRecord {
  const record = records.find((each) => each.uid === uid);
  if (record?.task.metadata.namespace === namespace && record.task.metadata.name === name) return record;
  throw new ApiError('NotFound', `task ${namespace}/${name} is not on this node`);
}

/** Returns the record of the named container. Throws ApiError NotFound if there is none. */
export function containerRecordOf({ task, containers }: TaskRecord, name: string): ContainerRecord {
  const container = containers.find((each) => each.name === name);
  if (container) return container;
  throw new ApiError('NotFound', `task ${task.metadata.name} has no container ${name}`);
}

export function killTimeMs({ sinceMs, graceSeconds }: Stop): number {
  return sinceMs + graceSeconds * 1000;
}

export function isReady({ life }: ContainerRecord): boolean {
  return life.state === 'running' && !life.isBeginning && !life.volumeProblem && (life.health?.ready ?? true);
}

export function liveCid({ life }: ContainerRecord): string | undefined {
  return life.state === 'starting' || life.state === 'running' ? life.cid : undefined;
}

export function allContainersTerminated(record: TaskRecord): boolean {
  return record.containers.every(({ life }) => life.state === 'ended');
}
