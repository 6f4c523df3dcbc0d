/**
 * Numbers the distinct sets of node taints. There are few of them, so tolerations are matched once per set
 * instead of once per node.
 */
import type { Taint } from '../../../api/kinds/nodes/node.ts';

export class TaintSets {
  /** The distinct taint sets. Index 0 is the empty set. */
  readonly all: (readonly Taint[])[] = [[]];
  readonly #numbers = new Map<string, number>([['[]', 0]]);
  readonly #onNew: () => void;

  constructor(onNew: () => void) {
    this.#onNew = onNew;
  }

  numberOf(taints: readonly Taint[]): number {
    const key = JSON.stringify(taints.map(({ key, value = '', effect }) => [key, value, effect]));
    let number = this.#numbers.get(key);
    if (number === undefined) {
      number = this.all.push(taints) - 1;
      this.#numbers.set(key, number);
      this.#onNew();
    }
    return number;
  }
}
