/**
 * Counts the tasks on each node, grouped by identity. Tasks have the same identity if they have the same
 * namespace, labels and affinity terms. Also counts how many tasks in each group are terminating. The counts
 * are part of the scheduler's in-memory table of nodes.
 */
import { getOrCreate } from '../../../lib/maps.ts';
import type { TaskIdentity } from './task-identity.ts';

export interface Presence {
  count: number;
  /** The number of terminating tasks. They are included in `count`. */
  ending: number;
}

/**
 * A change in a node's count of similar tasks. Tasks are similar if they have the same namespace, labels and
 * affinity terms.
 */
export interface TaskChange {
  identity: TaskIdentity;
  count: number;
  ending: number;
}

/**
 * All placed tasks that have the same identity: the same namespace, labels and affinity terms. These tasks
 * are equivalent for affinity and topology spreading.
 */
export interface TasksWithIdentity {
  identity: TaskIdentity;
  /**
   * For each node, the number of tasks that have this identity (the same namespace, labels and affinity
   * terms). The key is the node's row in the scheduler's node table.
   */
  places: ReadonlyMap<number, Presence>;
}

export class PresenceTable {
  /**
   * The task counts, keyed by task identity. An identity is a combination of namespace, labels and affinity
   * terms. Equal identities share one object, so readers can compare and cache them by reference.
   */
  readonly #known = new Map<string, { identity: TaskIdentity; places: Map<number, Presence> }>();

  all(): Iterable<TasksWithIdentity> {
    return this.#known.values();
  }

  /**
   * Updates a node's task counts for affinity and topology spread rules. Tasks are counted together if they
   * have the same identity: the same namespace, labels and affinity terms. `change` gives an identity, and
   * how much to add to its number of tasks (`count`) and of terminating tasks (`ending`).
   *
   * The table keeps one object per distinct identity. The returned value equals `change` but refers to that
   * object, so that the caller can compare identities with `===`.
   */
  change(slot: number, change: TaskChange): TaskChange {
    const { count, ending } = change;
    const { identity, places } = this.#entryOf(change.identity);
    const presence = places.get(slot);
    if (!presence) {
      places.set(slot, { count, ending });
    } else {
      presence.count += count;
      presence.ending += ending;
      if (presence.count === 0) places.delete(slot);
      if (places.size === 0) this.#known.delete(identity.key);
    }
    return identity === change.identity ? change : { identity, count, ending };
  }

  #entryOf(identity: TaskIdentity): { identity: TaskIdentity; places: Map<number, Presence> } {
    return getOrCreate(this.#known, identity.key, () => ({ identity, places: new Map() }));
  }
}
