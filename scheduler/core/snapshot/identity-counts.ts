/**
 * Counts the tasks on each node by identity (namespace, labels and affinity terms), and how many of those
 * tasks are terminating. Part of the node table.
 */
import type { TaskIdentity } from './task-identity.ts';

export interface Presence {
  count: number;
  /** The number of tasks included in `count` that are terminating. */
  ending: number;
}

/** A change in the number of tasks on a node that have the same namespace, labels and affinity terms. */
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
   * Applies `change` to the number of tasks on the node that have a given identity. An identity is a task's
   * namespace, labels and affinity terms. All tasks with equal identities share one canonical identity
   * object. The function returns `change` with its identity replaced by that canonical object.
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
    let entry = this.#known.get(identity.key);
    if (!entry) this.#known.set(identity.key, (entry = { identity, places: new Map() }));
    return entry;
  }
}
