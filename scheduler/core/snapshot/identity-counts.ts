/**
 * Counts the tasks on each node by identity (namespace, labels and affinity terms), and how many of those
 * tasks are terminating. Part of the node table.
 */
import type { TaskIdentity } from './task-identity.ts';

export interface Presence {
  count: number;
  /** The number of these tasks that are terminating. */
  ending: number;
}

/** A change in the number of tasks on a node that have the same namespace, labels and affinity terms. */
export interface TaskChange {
  identity: TaskIdentity;
  count: number;
  ending: number;
}

/** All placed tasks that share one identity, and so are equivalent for affinity and topology spreading. */
export interface TasksWithIdentity {
  identity: TaskIdentity;
  /** The number of these tasks on each node, keyed by the node's row in the node table. */
  places: ReadonlyMap<number, Presence>;
}

export class PresenceTable {
  /**
   * The entries by identity key. Identities are interned so that readers can compare and cache them by
   * reference.
   */
  readonly #known = new Map<string, { identity: TaskIdentity; places: Map<number, Presence> }>();

  all(): Iterable<TasksWithIdentity> {
    return this.#known.values();
  }

  /**
   * Updates the node's count of tasks that have the same namespace, labels and affinity terms
   * (`change.identity`). Returns the change, with `identity` replaced by the single instance that all such
   * tasks share.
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
