/**
 * Caches why a task is unschedulable, and whether preemption can help. Equivalent tasks share one entry.
 *
 * An entry is valid until capacity is freed somewhere in the cluster. Some tasks also depend on where other
 * tasks run, for example through affinity rules. Any change to the scheduler's cluster state invalidates
 * their entries.
 */

import type { Explanation } from './core/explain.ts';
import { waitsForOthers } from './core/plugins/inter-task-affinity.ts';
import type { SchedulingTask } from './core/snapshot/scheduling-task.ts';
import type { Snapshot } from './core/snapshot/snapshot.ts';

export class RejectionCache {
  readonly #snapshot: Snapshot;
  /**
   * The cached explanations of why a task fits on no node. Equivalent tasks share an entry, which is keyed by
   * their equivalence class.
   */
  readonly #explanations = new Map<string, { explanation: Explanation; changes: number }>();
  readonly #unresolvable = new Set<string>();
  #capacityGeneration = -1;

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot;
  }

  /**
   * Returns the cached explanation of why the task is unschedulable, if that explanation is still valid.
   * `key` identifies the task's equivalence class.
   */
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

  /**
   * Records that preemption cannot free capacity for this task, or for any other task in its equivalence
   * class.
   */
  giveUp(task: SchedulingTask, key: string): void {
    if (!waitsForOthers(task)) this.#unresolvable.add(key);
  }
}
