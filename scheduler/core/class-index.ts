/**
 * Schedules equivalent tasks without rescanning all nodes (score caching and equivalence classes in Borg,
 * EuroSys'15 section 3.4). It is a drop-in replacement for scheduleTask.
 *
 * For the first task of an equivalence class, it filters and scores every node, and stores the scores in a
 * tree. The root of the tree holds the best node. For later tasks, it rescores only the nodes that have
 * changed, and then reads the root.
 *
 * Topology spread and affinity are evaluated once per group of equivalent nodes (group-ranking.ts). Some
 * scores, such as job spreading, differ between tasks of the same class. These are applied during the search,
 * as penalties on a few nodes.
 *
 * Invariant: `schedule` returns the same decision as scheduleTask.
 */

import { EquivalenceClass } from './equivalence-class.ts';
import type { Profile } from './profile.ts';
import { type Decision, scheduleTask } from './schedule.ts';
import { classKeyOf } from './snapshot/class-key.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

/** The maximum number of cached equivalence classes. Each uses about 16 bytes per node. */
const maxClasses = 256;

export class ClassIndex {
  readonly #profile: Profile;
  readonly #snapshot: Snapshot;
  /**
   * Two LRU caches of node scores, with the most recently used entry last. The key is a task's scheduling
   * requirements, so that similar tasks can reuse the scores.
   * - `#ofJobs`: for tasks whose job is spread over racks or zones.
   * - `#others`: for all other tasks, such as tasks without a job.
   *
   * A task of each kind can have the same key, but the two are scored differently and must not share an
   * entry.
   */
  readonly #ofJobs = new Map<string, EquivalenceClass>();
  readonly #others = new Map<string, EquivalenceClass>();

  constructor(profile: Profile, snapshot: Snapshot) {
    this.#profile = profile;
    this.#snapshot = snapshot;
  }

  schedule(task: SchedulingTask): Decision {
    if (isTied(task)) return scheduleTask(this.#profile, this.#snapshot, task);
    const found = this.#classOf(task);
    // First look for a node in the results that are cached for equivalent tasks. If none fits, scan all
    // nodes, because only a full scan reports why each node was rejected.
    return found?.place(task) ?? scheduleTask(this.#profile, this.#snapshot, task, found?.filterStates);
  }

  /**
   * Like `schedule`, but returns undefined if no node fits the task. This is faster, because it does not scan
   * all nodes to explain why each was rejected.
   */
  place(task: SchedulingTask): Decision | undefined {
    const found = isTied(task) ? undefined : this.#classOf(task);
    return found ? found.place(task) : scheduleTask(this.#profile, this.#snapshot, task);
  }

  #classOf(task: SchedulingTask): EquivalenceClass | undefined {
    const { slotForms, tieBreakers } = this.#profile;
    if (!slotForms) return undefined;
    const domains = slotForms.scorers.flatMap(
      ({ plugin }) => plugin.domainsFor?.(task, this.#snapshot) ?? [],
    );
    const classes = domains.length > 0 ? this.#ofJobs : this.#others;
    const key = classKeyOf(task, this.#snapshot);
    let found = classes.get(key);
    if (found) classes.delete(key);
    if (!found?.isValid)
      found = new EquivalenceClass(this.#snapshot, task, { ...slotForms, tieBreakers, domains });
    classes.set(key, found);
    if (classes.size > maxClasses) classes.delete(classes.keys().next().value ?? '');
    return found;
  }
}

/**
 * Reports whether the task's node affinity selects nodes by name, as for the tasks of a PerNode
 * (DaemonSet-style) job. The scheduler does not treat such a task as equivalent to any other task.
 */
export function isTied({ nodeAffinity }: Pick<SchedulingTask, 'nodeAffinity'>): boolean {
  const terms = nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return terms?.every(({ matchFields }) => matchFields !== undefined && matchFields.length > 0) ?? false;
}
