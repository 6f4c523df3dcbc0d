/**
 * Translates a Mesos launch request that uses a custom executor into Gantry Task objects. A custom executor
 * is a program that a Mesos framework supplies to run its workloads, which Mesos also calls "tasks".
 *
 * Each workload becomes one Task object. The executor gets an additional Task object, which is created
 * together with that of its first workload.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Draft } from '../../client/client.ts';
import type { ExecutorInfo, TaskInfo } from '../../client/mesos/messages.ts';
import type { RemainingResources } from '../launching/remaining-resources.ts';
import { invalidResource } from '../reservations/reserved-resources.ts';
import { withReservedResources } from '../reservations/stored-reservation.ts';
import { executorDraft, executorName, executorTaskDraft } from '../tasks/executor-draft.ts';
import { type Launch, LaunchError } from '../tasks/launch.ts';

interface ExecutorLaunchOptions extends Launch {
  remaining: RemainingResources;
  /** Whether the tasks form a task group, which is launched atomically. */
  isGroup?: boolean;
}

export interface ExecutorLaunch {
  infos: readonly TaskInfo[];
  draft: Draft<Task>;
}

export class Executors {
  /**
   * The ExecutorInfo of each running executor, keyed by the name of the Task object that runs the executor.
   */
  readonly #known: Map<string, ExecutorInfo>;
  readonly #isNameTaken: (name: string) => boolean;

  /**
   * Tracks which custom executors a Mesos framework already has running, so that a launch can reuse one
   * instead of starting another. Gantry represents each executor as a Task object, and `tasks` lists those
   * objects.
   */
  constructor(tasks: readonly Task[], isNameTaken: (name: string) => boolean) {
    this.#isNameTaken = isNameTaken;
    const live = tasks.filter(({ status }) => !isTerminal(status.phase));
    this.#known = new Map(
      live.map(({ metadata, spec }) => [metadata.name, JSON.parse(spec.executorOf!.info)]),
    );
  }

  /**
   * Returns the Task objects to create for these Mesos tasks. If their executor is not running yet, the
   * result starts with an additional Task object for the executor. Throws LaunchError if the launch is
   * invalid.
   */
  launch(executor: ExecutorInfo, infos: readonly TaskInfo[], terms: ExecutorLaunchOptions): ExecutorLaunch[] {
    const { framework, node, remaining, isGroup = false } = terms;
    const reason = isGroup ? 'REASON_TASK_GROUP_INVALID' : 'REASON_TASK_INVALID';
    const name = executorName(framework, executor.executor_id.value, node.metadata.name);
    // Gantry represents each Mesos executor as a Task object, and the executor's tasks refer to that object
    // by name. Reject the launch if a Task outside this framework already has that name.
    if (this.#isNameTaken(name))
      throw new LaunchError(
        `the Task object for ExecutorID ${executor.executor_id.value} would be named ${name}, but that name is in use outside this framework; choose another ID`,
        reason,
      );
    const resources = [executor, ...infos].flatMap(({ resources = [] }) => resources);
    const invalid = invalidResource(resources);
    if (invalid !== undefined) throw new LaunchError(`Task ${invalid}`, reason);
    const known = this.#known.get(name);
    if (known && !isSame(known, executor))
      throw new LaunchError(
        `ExecutorInfo is not compatible with existing ExecutorInfo with same ExecutorID ${executor.executor_id.value}`,
        reason,
      );
    const group = isGroup
      ? { name: infos.map(({ task_id: id }) => id.value).join(), size: infos.length }
      : undefined;
    const own = known
      ? []
      : [{ infos: [], draft: withReservedResources(executorDraft(executor, terms), [executor], terms) }];
    const drafts = infos.map((info) => ({
      infos: [info],
      draft: withReservedResources(
        executorTaskDraft(info, { executor, ...(group ? { group } : {}) }, terms),
        [info],
        terms,
      ),
    }));
    const problem = remaining.take(
      [...(known ? [] : [executor]), ...infos].flatMap(({ resources = [] }) => resources),
    );
    if (problem !== undefined) throw new LaunchError(`Task ${problem}`, reason);
    this.#known.set(name, executor);
    return [...own, ...drafts];
  }
}

/** Compares two ExecutorInfos, ignoring `framework_id`, which is filled in automatically. */
function isSame(
  { framework_id: _id, ...known }: ExecutorInfo,
  { framework_id: _own, ...given }: ExecutorInfo,
): boolean {
  return isDeepStrictEqual(known, given);
}
