/** The sets of taints that nodes have, by number: few are different, so a task is held against each set once. */
import type { Taint } from '../../../api/kinds/nodes/node.ts';

export class TaintSets {
  /** The first is that of no taints. */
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
