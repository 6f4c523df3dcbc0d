/**
 * Records the nodes on which each task index of a job has failed. The history is bounded and drops the oldest
 * entries first.
 */
import type { Task } from '../../../api/kinds/tasks/task.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';

/** The maximum number of task indexes, across all jobs, for which the scheduler remembers failures. */
const maxWorks = 10_000;

export class CrashRecord {
  /**
   * The UIDs of failed tasks, keyed by job and task index, and then by node name. The map stores UIDs instead
   * of counts, so that a failure that is reported repeatedly counts only once.
   */
  readonly #nodes = new Map<string, Map<string, Set<string>>>();

  note(work: string, node: string, uid: string): void {
    const nodes = this.#nodes.get(work) ?? new Map<string, Set<string>>();
    nodes.set(node, (nodes.get(node) ?? new Set()).add(uid));
    this.#nodes.set(work, nodes);
    if (this.#nodes.size > maxWorks) this.#nodes.delete(this.#nodes.keys().next().value ?? '');
  }

  /** Returns, for each node, how many attempts of the given task have failed on that node. */
  of(work: string): Iterable<readonly [node: string, attempts: number]> {
    return [...(this.#nodes.get(work) ?? [])].map(([node, uids]) => [node, uids.size]);
  }
}

/**
 * Returns a key shared by all attempts of a task: its owner's UID and its index. Returns undefined for a
 * standalone task.
 */
export function attemptKeyOf(task: Task): string | undefined {
  const owner = controllerOf(task)?.uid;
  const { index } = task.spec;
  return owner === undefined || index === undefined ? undefined : `${owner}/${index}`;
}

const disruptionReasons: ReadonlySet<string> = new Set([
  'Evicted',
  'Moved',
  'Preempted',
  'RoomReclaimed',
  'NodeShutdown',
]);

/**
 * Reports whether the task failed on its own, rather than being evicted, moved, preempted or shut down with
 * its node.
 */
export function hasCrashed({ status }: Task): boolean {
  return status.phase === 'Failed' && !disruptionReasons.has(status.reason ?? '');
}
