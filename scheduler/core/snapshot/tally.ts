/**
 * Counts tasks per node or per topology domain. The highest count is updated on every change, because the
 * plugins that spread tasks need it for every scheduling decision.
 */

export interface Tally {
  /** The number of tasks for each node or topology domain. Zero counts are omitted. */
  readonly counts: ReadonlyMap<number, number>;
  /** The highest count, or 0 if the tally is empty. */
  readonly most: number;
}

export const emptyTally: Tally = { counts: new Map(), most: 0 };

export class RunningTally implements Tally {
  readonly counts = new Map<number, number>();
  most = 0;
  /**
   * A histogram of the counts in this tally. For example, entry 3 is the number of nodes (or topology
   * domains) whose count is 3. When a count drops, the histogram gives the new maximum without a scan of all
   * nodes.
   */
  readonly #levels: number[] = [];

  add(number: number, more: number): void {
    const before = this.counts.get(number) ?? 0;
    const now = before + more;
    if (now > 0) this.counts.set(number, now);
    else this.counts.delete(number);
    const levels = this.#levels;
    levels[before] = (levels[before] ?? 0) - 1;
    levels[now] = (levels[now] ?? 0) + 1;
    if (now > this.most) this.most = now;
    while (this.most > 0 && levels[this.most] === 0) this.most--;
  }
}
