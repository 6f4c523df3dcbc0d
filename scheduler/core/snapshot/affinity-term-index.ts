/**
 * Indexes the affinity terms of placed tasks, to quickly find the terms that select a new task. Most terms
 * require a specific label value, so terms are indexed by that label. Tasks can share a term, so each entry
 * has a reference count.
 */
import type { Labels } from '../../../api/meta/label-selector.ts';
import { type PlacedTaskTerm, selects, type TaskIdentity } from './task-identity.ts';

const none: readonly PlacedTaskTerm[] = [];
/**
 * The index key for affinity terms that cannot be indexed by a label. A term can be indexed by a label only
 * if its selector requires that label to have one specific value.
 */
const anyLabel = '';

export class AffinityTermIndex {
  readonly #index = new Map<string, Map<string, { term: PlacedTaskTerm; count: number }>>();

  add({ terms }: TaskIdentity): void {
    for (const term of terms) {
      const label = labelOf(term);
      const there = this.#index.get(label) ?? new Map<string, { term: PlacedTaskTerm; count: number }>();
      this.#index.set(label, there);
      const held = there.get(term.key);
      if (held) held.count++;
      else there.set(term.key, { term, count: 1 });
    }
  }

  remove({ terms }: TaskIdentity): void {
    for (const term of terms) {
      const label = labelOf(term);
      const there = this.#index.get(label);
      const held = there?.get(term.key);
      if (!there || !held || --held.count > 0) continue;
      there.delete(term.key);
      if (there.size === 0) this.#index.delete(label);
    }
  }

  /** Returns the affinity terms that select the task, sorted by key. */
  selecting(task: TaskIdentity, namespaces: ReadonlyMap<string, Labels>): readonly PlacedTaskTerm[] {
    if (this.#index.size === 0) return none;
    const found: PlacedTaskTerm[] = [];
    const collect = (label: string): void => {
      for (const { term } of this.#index.get(label)?.values() ?? [])
        if (selects(term.selector, task, namespaces)) found.push(term);
    };
    collect(anyLabel);
    for (const key in task.labels) collect(`${key}=${task.labels[key]}`);
    return found.length === 0 ? none : found.sort((left, right) => (left.key < right.key ? -1 : 1));
  }
}

function labelOf({ selector }: PlacedTaskTerm): string {
  const one = selector.requirements?.find(
    ({ operator, values }) => operator === 'In' && values?.length === 1,
  );
  return one ? `${one.key}=${one.values?.[0]}` : anyLabel;
}
