/**
 * Converts Mesos tasks to Gantry Task objects, which the caller then creates and binds to a node. A task
 * group becomes one Task with a container for each member.
 */
import { frameworkLabel } from '../../api/kinds/jobs/job-labels.ts';
import { frameworkScheduler } from '../../api/kinds/names.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import type { ExecutorInfo, TaskInfo } from '../../client/mesos/messages.ts';
import { taskName } from '../object-names.ts';
import { type ContainerDraft, containerDraft } from './container-draft.ts';
import { applyTaskParameters } from './docker-parameters.ts';
import { taskIdAnnotation } from './environment.ts';
import { type Launch, LaunchError } from './launch.ts';
import { hasOwnNetwork, isOffline, needsHostNetwork } from './network.ts';
import { type Member, originAnnotations } from './origin.ts';
import { memberSandbox, sandboxVolume } from './sandbox.ts';

/** The grace period for a task without a kill policy, as in Mesos. */
const defaultGraceSeconds = 3;

/**
 * Returns the Task object to create for a single Mesos task. Throws LaunchError if the task uses unsupported
 * features.
 */
export function taskDraft(written: TaskInfo, launch: Launch): Draft<Task> {
  const info = applyTaskParameters(written);
  const executor = info.task_id.value;
  const isIsolated = hasOwnNetwork(info.container ?? { type: 'MESOS' });
  const place = { name: 'main', sandbox: undefined, isIsolated, executor };
  const parts = [containerDraft(info, place, launch)];
  return draftOf({ id: executor, infos: [info], parts, isIsolated }, launch);
}

/**
 * Returns the Task object to create for a Mesos task group. Throws LaunchError with REASON_TASK_GROUP_INVALID
 * if a member uses unsupported features.
 */
export function groupDraft(executor: ExecutorInfo, tasks: readonly TaskInfo[], launch: Launch): Draft<Task> {
  const id = executor.executor_id.value;
  const isIsolated = hasOwnNetwork(executor.container ?? { type: 'MESOS' });
  const parts = tasks.map((info, at) => {
    const name = `task-${at}`;
    return inGroup(info, () =>
      containerDraft(info, { name, sandbox: memberSandbox(name), isIsolated, executor: id }, launch),
    );
  });
  return draftOf({ id, infos: tasks, parts, isIsolated, executor }, launch);
}

function inGroup<T>({ task_id }: TaskInfo, make: () => T): T {
  try {
    return make();
  } catch (error) {
    if (!(error instanceof LaunchError)) throw error;
    throw new LaunchError(`task ${task_id.value}: ${error.message}`, 'REASON_TASK_GROUP_INVALID');
  }
}

interface Parts {
  /** The ID of the Mesos task or executor. The name of the Task object is derived from this ID. */
  id: string;
  infos: readonly TaskInfo[];
  parts: readonly ContainerDraft[];
  isIsolated: boolean;
  executor?: ExecutorInfo;
}

function draftOf({ id, infos, parts, isIsolated, executor }: Parts, launch: Launch): Draft<Task> {
  const { framework, role } = launch;
  const { name, namespace, uid = '' } = framework.metadata;
  const hostname = infos.find(({ container }) => container?.hostname)?.container?.hostname;
  const deadline = deadlineOf(infos);
  const fetches = parts.flatMap(({ fetch }) => fetch ?? []);
  return {
    metadata: {
      name: taskName(name, id),
      namespace,
      labels: { [frameworkLabel]: name },
      annotations: {
        ...originAnnotations({
          framework: uid,
          agent: infos[0]?.agent_id.value ?? '',
          ...(executor ? { executor: id } : {}),
          role,
          capabilities: framework.spec.capabilities,
          tasks: infos.map((info, at) => memberOf(info, parts[at]!.container.name)),
        }),
        ...(executor ? {} : { [taskIdAnnotation]: id }),
      },
      ownerReferences: [ownerReference(framework)],
    },
    spec: {
      schedulerName: frameworkScheduler,
      restartPolicy: 'Never',
      containers: parts.map(({ container }) => container),
      ...(fetches.length > 0 ? { initContainers: fetches } : {}),
      volumes: [{ name: sandboxVolume, emptyDir: {} }, ...parts.flatMap(({ volumes }) => volumes)],
      terminationGracePeriodSeconds: graceOf(infos),
      ...(deadline === undefined ? {} : { activeDeadlineSeconds: deadline }),
      ...(isIsolated || infos.some(needsHostNetwork) ? { hostNetwork: !isIsolated } : {}),
      ...(infos.some(({ container }) => isOffline(container)) ? { offline: true } : {}),
      ...(hostname ? { hostname } : {}),
    },
  };
}

function memberOf(info: TaskInfo, container: string): Member {
  const { task_id, name, labels, discovery, health_check, check } = info;
  return {
    id: task_id.value,
    name,
    container,
    ...(labels ? { labels } : {}),
    ...(discovery ? { discovery } : {}),
    ...(health_check ? { isHealthChecked: true } : {}),
    ...(check ? { check: check.type ?? 'COMMAND' } : {}),
  };
}

/**
 * Returns the termination grace period in seconds. For a Mesos task group, this is the longest grace period
 * of any member, because the members are terminated together.
 */
function graceOf(infos: readonly TaskInfo[]): number {
  const seconds = infos.map(({ kill_policy }) => secondsOf(kill_policy?.grace_period) ?? defaultGraceSeconds);
  return Math.max(...seconds);
}

/**
 * Returns the task's maximum run time in seconds. A task group uses the shortest limit among its members,
 * because a member that exceeds its limit fails, and that fails the whole group.
 */
function deadlineOf(infos: readonly TaskInfo[]): number | undefined {
  const seconds = infos.flatMap(({ max_completion_time: most }) => secondsOf(most) ?? []);
  return seconds.length > 0 ? Math.max(1, Math.min(...seconds)) : undefined;
}

function secondsOf(duration: { nanoseconds: number } | undefined): number | undefined {
  return duration && Math.ceil(duration.nanoseconds / 1e9);
}
