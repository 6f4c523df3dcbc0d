/**
 * Processes the operations of a Mesos ACCEPT call in order. Returns the Task objects to create, the changes
 * to reserved resources, and the rejected operations. The functions here modify only their arguments.
 */
import type { Node, Task } from '../../api/kinds/resources.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Draft } from '../../client/client.ts';
import type { Operation, TaskInfo } from '../../client/mesos/messages.ts';
import type { Executors } from '../master/executors.ts';
import { convert, OperationError } from '../reservations/conversions.ts';
import { withReservedResources } from '../reservations/stored-reservation.ts';
import { isCustom } from '../tasks/executor-draft.ts';
import { LaunchError, type Launch as LaunchSettings } from '../tasks/launch.ts';
import { groupDraft, taskDraft } from '../tasks/task-draft.ts';
import type { RemainingResources } from './remaining-resources.ts';

/** A Gantry Task to create for one Mesos task, or for all the Mesos tasks of a task group. */
export interface Launch {
  framework: string;
  infos: readonly TaskInfo[];
  draft: Draft<Task>;
}

export interface RejectedOperation {
  /**
   * The tasks that the rejected operation would have launched. Empty for resource operations such as RESERVE.
   */
  infos: readonly TaskInfo[];
  /** The rejected operation, if it is a resource operation such as RESERVE rather than a task launch. */
  operation?: Operation | undefined;
  error: LaunchError | OperationError;
}

interface OperationStep {
  infos: readonly TaskInfo[];
  operation?: Operation;
  /**
   * Deducts the resources that this Mesos operation needs from the accepted offer, and returns the tasks to
   * create. Throws LaunchError if the tasks cannot be launched.
   */
  prepare: () => Omit<Launch, 'framework'>[];
}

export interface LaunchContext extends LaunchSettings {
  node: Node;
  remaining: RemainingResources;
  /** The framework's custom executors that run on the node. */
  executors: Executors;
  /** Returns whether a task with this ID already exists or is being launched. */
  isTaken: (taskId: string) => boolean;
}

export function launchesOf(
  operations: readonly Operation[],
  terms: LaunchContext,
): { launches: Launch[]; refused: RejectedOperation[]; reserved: ResourceAmounts } {
  const launches: Launch[] = [];
  const refused: RejectedOperation[] = [];
  const reserved: ResourceAmounts = {};
  const framework = terms.framework.metadata.uid ?? '';
  const seen = new Set<string>();
  for (const { infos, operation, prepare } of operations.flatMap((one) => stepsOf(one, terms, reserved))) {
    try {
      for (const info of infos) check(info, terms, seen);
      launches.push(...prepare().map((launch) => ({ framework, ...launch })));
    } catch (error) {
      if (!(error instanceof LaunchError || error instanceof OperationError)) throw error;
      refused.push({ infos, operation, error });
    }
  }
  return { launches, refused, reserved };
}

/**
 * Lists the tasks in a Mesos LAUNCH or LAUNCH_GROUP operation. When the master rejects a launch because its
 * offers are invalid, it uses this list to send a status update for each task.
 */
export function tasksOf({ launch, launch_group }: Operation): readonly TaskInfo[] {
  return launch?.task_infos ?? launch_group?.task_group.tasks ?? [];
}

/**
 * Splits one operation of a Mesos ACCEPT call into steps that succeed or fail independently. For example, a
 * LAUNCH has one step per task, but a LAUNCH_GROUP is a single step.
 *
 * `reserved` is an output parameter: the running total of how the ACCEPT call changes the node's reserved
 * resources. When its step runs, a RESERVE of 2 CPUs adds 2 CPUs to the total, and an UNRESERVE subtracts
 * them.
 */
function stepsOf(operation: Operation, terms: LaunchContext, reserved: ResourceAmounts): OperationStep[] {
  const { launch, launch_group: group } = operation;
  const { principal } = terms.framework.spec;
  if (!launch && !group) {
    const prepare = (): [] => {
      addAmounts(reserved, convert(operation, { principal, role: terms.role }, terms.remaining));
      return [];
    };
    return [{ infos: [], operation, prepare }];
  }
  if (launch)
    return (launch.task_infos ?? []).map((info) => ({
      infos: [info],
      prepare: () => {
        if (isCustom(info.executor)) return terms.executors.launch(info.executor, [info], terms);
        const draft = taskDraft(info, terms);
        const problem = terms.remaining.take([
          ...(info.resources ?? []),
          ...(info.executor?.resources ?? []),
        ]);
        if (problem !== undefined) throw new LaunchError(`Task ${problem}`);
        return [{ infos: [info], draft: withReservedResources(draft, [info, info.executor], terms) }];
      },
    }));
  if (!group) return [];
  const infos = group.task_group.tasks ?? [];
  const prepare = (): Omit<Launch, 'framework'>[] => {
    if (isCustom(group.executor))
      return terms.executors.launch(group.executor, infos, { ...terms, isGroup: true });
    const draft = groupDraft(group.executor, infos, terms);
    const problem = terms.remaining.take(
      [group.executor, ...infos].flatMap(({ resources = [] }) => resources),
    );
    if (problem !== undefined) throw new LaunchError(`Task group ${problem}`, 'REASON_TASK_GROUP_INVALID');
    return [{ infos, draft: withReservedResources(draft, [group.executor, ...infos], terms) }];
  };
  return [{ infos, prepare }];
}

function check({ task_id, agent_id }: TaskInfo, { node, isTaken }: LaunchContext, seen: Set<string>): void {
  const { name } = node.metadata;
  if (agent_id.value !== name)
    throw new LaunchError(`Task uses invalid agent ${agent_id.value} while agent ${name} is expected`);
  if (seen.has(task_id.value) || isTaken(task_id.value))
    throw new LaunchError(`Task has duplicate ID: ${task_id.value}`);
  seen.add(task_id.value);
}
