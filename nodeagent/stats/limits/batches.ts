/**
 * Measures tasks in batches, because one question of a user covers several tasks of a node.
 *
 * Invariant: however many requests arrive, at most `maxRunning` batches run, and each task waits at most once. The
 * namespaces take turns, so that one with many tasks delays another by at most one batch.
 */
import type { Clock, Timer } from '../../../lib/clock.ts';

export interface Measurable {
  uid: string;
  namespace: string;
}

interface Waiting<Item, Result> {
  item: Item;
  settle(result: Promise<Result>): void;
}

/** How long the first request waits for the others of the same question. */
const gatherMs = 100;
/** How long further requests for a task get its last result. */
const freshMs = 2000;
const maxRunning = 2;
const maxBatch = 16;

export class Batches<Item extends Measurable, Result> {
  readonly #measure: (items: Item[]) => Promise<Result[]>;
  readonly #clock: Clock;
  readonly #results = new Map<string, Promise<Result>>();
  #waiting: Waiting<Item, Result>[] = [];
  #running = 0;
  #timer: Timer | undefined;

  /** `measure` returns one result for each item. */
  constructor(measure: (items: Item[]) => Promise<Result[]>, clock: Clock) {
    this.#measure = measure;
    this.#clock = clock;
  }

  resultOf(item: Item): Promise<Result> {
    const known = this.#results.get(item.uid);
    if (known) return known;
    const result = new Promise<Result>((settle) => this.#waiting.push({ item, settle }));
    const expire = (): void => void this.#clock.after(freshMs, () => this.#results.delete(item.uid));
    result.then(expire, expire);
    this.#results.set(item.uid, result);
    this.#timer ??= this.#clock.after(gatherMs, () => {
      this.#timer = undefined;
      this.#startBatches();
    });
    return result;
  }

  #startBatches(): void {
    while (this.#running < maxRunning && this.#waiting.length > 0) {
      const inTurns = [...Map.groupBy(this.#waiting, ({ item }) => item.namespace).values()]
        .flatMap((own) => own.map((waiting, turn) => ({ waiting, turn })))
        .sort((left, right) => left.turn - right.turn)
        .map(({ waiting }) => waiting);
      const batch = inTurns.splice(0, maxBatch);
      this.#waiting = inTurns;
      this.#running++;
      const results = this.#measure(batch.map(({ item }) => item)).finally(() => {
        this.#running--;
        this.#startBatches();
      });
      for (const [at, { settle }] of batch.entries()) settle(results.then((all) => all[at]!));
    }
  }
}
