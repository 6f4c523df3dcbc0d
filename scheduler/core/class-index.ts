/**
 * Decisions for tasks of like signature without looking at all nodes again (Borg, EuroSys'15 section 3.4:
 * score caching and equivalence classes). Stands in for scheduleTask and gives the same decisions:
 *
 *   first task of a class    every node is filtered and scored, and the totals kept in a tree
 *   the ones after it        only the slots the change log names since then; then the root of the tree
 *
 * What spread and affinity say of whole domains is said per part of the tree (part-ranking.ts). What differs
 * within a class, where the rest of the task's job is, lowers a few slots while searching.
 * Invariant: what `schedule` answers, scheduleTask would answer.
 */

import { classKeyOf } from './cell/class-key.ts';
import type { SchedulingTask } from './cell/scheduling-task.ts';
import type { Snapshot } from './cell/snapshot.ts';
import { EquivalenceClass } from './equivalence-class.ts';
import type { Profile } from './profile.ts';
import { type Decision, scheduleTask } from './schedule.ts';

/** Each keeps about 16 bytes per node. */
const maxClasses = 256;

export class ClassIndex {
  readonly #profile: Profile;
  readonly #snapshot: Snapshot;
  /** By class key, those that tell domains apart for their jobs' sake and those that do not; the one used last comes last. */
  readonly #ofJobs = new Map<string, EquivalenceClass>();
  readonly #others = new Map<string, EquivalenceClass>();

  constructor(profile: Profile, snapshot: Snapshot) {
    this.#profile = profile;
    this.#snapshot = snapshot;
  }

  schedule(task: SchedulingTask): Decision {
    if (isTied(task)) return scheduleTask(this.#profile, this.#snapshot, task);
    const found = this.#classOf(task);
    // Nobody fits: why not is only known from a look at every node.
    return found?.place(task) ?? scheduleTask(this.#profile, this.#snapshot, task, found?.filterStates);
  }

  /** The same for those who need not know why no node would do: undefined then, without a look at every node. */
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

/** To nodes by name, as the tasks of a job of type PerNode: nobody else is of its class. */
export function isTied({ nodeAffinity }: Pick<SchedulingTask, 'nodeAffinity'>): boolean {
  const terms = nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return terms?.every(({ matchFields }) => matchFields !== undefined && matchFields.length > 0) ?? false;
}
