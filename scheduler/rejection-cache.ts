/**
 * Caches why each class of equivalent tasks is unschedulable, and whether preemption can help. An entry is
 * valid until something frees capacity, which increments `snapshot.reliefs`. If the tasks depend on where
 * other tasks are placed, any change to the snapshot invalidates the entry.
 */

import type { Explanation } from './core/explain.ts';
import { waitsForOthers } from './core/plugins/inter-task-affinity.ts';
import type { SchedulingTask } from './core/snapshot/scheduling-task.ts';
import type { Snapshot } from './core/snapshot/snapshot.ts';

export class RejectionCache {
  readonly #snapshot: Snapshot;
  /** The cached explanations, by equivalence class key. */
  readonly #explanations = new Map<string, { explanation: Explanation; changes: number }>();
  readonly #unresolvable = new Set<string>();
  #capacityGeneration = -1;

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot;
  }

  /** Returns the cached explanation for the task's equivalence class `key`, if it is still valid. */
  of(task: SchedulingTask, key: string): Explanation | undefined {
    const { capacityGeneration, changes } = this.#snapshot;
    if (capacityGeneration !== this.#capacityGeneration) {
      this.#explanations.clear();
      this.#unresolvable.clear();
      this.#capacityGeneration = capacityGeneration;
    }
    const known = this.#explanations.get(key);
    return known && (known.changes === changes || !waitsForOthers(task)) ? known.explanation : undefined;
  }

  add(key: string, explanation: Explanation): void {
    this.#explanations.set(key, { explanation, changes: this.#snapshot.changes });
  }

  isUnresolvable(key: string): boolean {
    return this.#unresolvable.has(key);
  }

  /** Records that preemption cannot help the task's equivalence class. */
  giveUp(task: SchedulingTask, key: string): void {
    if (!waitsForOthers(task)) this.#unresolvable.add(key);
  }
}
