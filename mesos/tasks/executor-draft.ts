/**
 * Builds the Task objects for Mesos custom executors and for the Mesos tasks that those executors run. A task
 * that an executor runs gets no container of its own: its container spec exists only to account for its
 * resources.
 */
import type { Framework, Task } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import type { CommandInfo, ExecutorInfo, TaskInfo } from '../../client/mesos/messages.ts';
import { frameworkInfo } from '../framework-message.ts';
import { taskName } from '../object-names.ts';
import { type Launch, LaunchError } from './launch.ts';
import { hasOwnNetwork } from './network.ts';
import { type Origin, originAnnotations, originOf } from './origin.ts';
import { taskDraft } from './task-draft.ts';

/** The default executor shutdown grace period, as in Mesos. */
const defaultShutdownSeconds = 5;

type CustomExecutor = ExecutorInfo & { command: CommandInfo };

/**
 * Returns whether the framework provides its own executor program. Otherwise the node agent acts as Mesos'
 * default executor.
 */
export function isCustom(executor: ExecutorInfo | undefined): executor is CustomExecutor {
  return executor !== undefined && executor.type !== 'DEFAULT' && executor.command !== undefined;
}

/**
 * Returns the name of the Task that runs a Mesos executor. The name includes the agent's name, because
 * executor IDs are unique only within one agent.
 */
export function executorName(framework: Framework, executorId: string, agent: string): string {
  return taskName(framework.metadata.name, `${executorId}@${agent}`);
}

/**
 * Builds the Task object that runs a Mesos framework's custom executor. Throws LaunchError if the executor
 * uses unsupported features.
 */
export function executorDraft(executor: ExecutorInfo, launch: Launch): Draft<Task> {
  const { executor_id: id, command, container, resources = [], shutdown_grace_period: grace } = executor;
  const { framework, node } = launch;
  const agent = node.metadata.name;
  if (container && hasOwnNetwork(container))
    throw new LaunchError("executor.container: an executor must use the node's network (host networking)");
  const draft = taskDraft(
    {
      name: executor.name ?? id.value,
      task_id: id,
      agent_id: { value: agent },
      resources,
      ...(command ? { command } : {}),
      ...(container ? { container } : {}),
    },
    launch,
  );
  return {
    ...draft,
    metadata: {
      ...draft.metadata,
      name: executorName(framework, id.value, agent),
      annotations: annotationsOf(draft, { executor: id.value, tasks: [] }),
    },
    spec: {
      ...draft.spec,
      hostNetwork: true,
      terminationGracePeriodSeconds: grace ? Math.ceil(grace.nanoseconds / 1e9) : defaultShutdownSeconds,
      executorOf: {
        framework: JSON.stringify(frameworkInfo(framework)),
        info: JSON.stringify({ ...executor, framework_id: { value: framework.metadata.uid ?? '' } }),
      },
    },
  };
}

/**
 * Returns the Task object to create for a Mesos task that runs inside a custom executor. If the task is
 * launched as part of a task group, `group` identifies that group.
 */
export function executorTaskDraft(
  info: TaskInfo,
  { executor, group }: { executor: ExecutorInfo; group?: { name: string; size: number } },
  launch: Launch,
): Draft<Task> {
  // Gantry uses only these fields of the Mesos TaskInfo. The custom executor interprets the rest.
  const { name, task_id, agent_id, resources = [], kill_policy, labels, discovery } = info;
  const draft = taskDraft(
    {
      name,
      task_id,
      agent_id,
      resources,
      command: { value: 'true' },
      ...(kill_policy ? { kill_policy } : {}),
      ...(labels ? { labels } : {}),
      ...(discovery ? { discovery } : {}),
    },
    launch,
  );
  const id = executor.executor_id.value;
  const { volumes: _volumes, containers = [], ...spec } = draft.spec ?? {};
  return {
    ...draft,
    metadata: { ...draft.metadata, annotations: annotationsOf(draft, { executor: id }) },
    spec: {
      ...spec,
      containers: containers.map(({ name, command, resources, ports }) => ({
        name,
        resources,
        ...(command ? { command } : {}),
        ...(ports ? { ports } : {}),
      })),
      executor: {
        task: executorName(launch.framework, id, launch.node.metadata.name),
        info: JSON.stringify(info),
        ...(group ? { group } : {}),
      },
    },
  };
}

function annotationsOf(draft: Draft<Task>, changes: Partial<Origin>): Record<string, string> {
  const { annotations = {} } = draft.metadata as Task['metadata'];
  const origin = originOf(draft as Pick<Task, 'metadata'>);
  return origin ? { ...annotations, ...originAnnotations({ ...origin, ...changes }) } : annotations;
}
