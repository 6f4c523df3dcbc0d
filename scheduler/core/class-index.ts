/**
 * Schedules equivalent tasks without rescanning all nodes (score caching and equivalence classes in Borg,
 * EuroSys'15 section 3.4). A drop-in replacement for scheduleTask:
 *
 *   first task of a class   filter and score every node, and store the totals in a tree
 *   later tasks             update only the nodes in the change log, then read the root of the tree
 *
 * Topology spread and affinity are evaluated once per group of equivalent nodes (group-ranking.ts). Scores
 * that differ within a class, such as job spreading, are applied as penalties on a few nodes during the
 * search.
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
   * Two LRU caches of equivalence classes, keyed by class key, with the most recently used entry last.
   * `#ofJobs` holds the classes whose scores spread a job's tasks over topology domains. `#others` holds all
   * other classes.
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
    // If no node fits, fall back to a full scan, which is the only way to get the reasons.
    return found?.place(task) ?? scheduleTask(this.#profile, this.#snapshot, task, found?.filterStates);
  }

  /**
   * Like `schedule`, but returns undefined if no node fits, which avoids the full scan needed for an
   * explanation.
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
 * Reports whether the task is pinned to nodes by name, like the tasks of a PerNode job. Such a task shares
 * its equivalence class with no other task.
 */
export function isTied({ nodeAffinity }: Pick<SchedulingTask, 'nodeAffinity'>): boolean {
  const terms = nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return terms?.every(({ matchFields }) => matchFields !== undefined && matchFields.length > 0) ?? false;
}
