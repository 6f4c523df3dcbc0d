/**
 * Frameworks that let offers run out, and keep them from others so: for a while they have only half as many at a time as
 * they had then, and half of that when they do it again.
 */
import type { Clock } from '../../lib/clock.ts';

interface Limit {
  most: number;
  untilMs: number;
}

export class Patience {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #forMs: number;
  readonly #limits = new Map<string, Limit>();

  /** `forMs`: how long it is remembered. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, forMs: number) {
    this.#clock = clock;
    this.#forMs = forMs;
  }

  /** `held`: so many offers it had when some of them ran out. */
  lose(framework: string, held: number): void {
    for (const [other, { untilMs }] of this.#limits)
      if (untilMs <= this.#clock.monotonicMs()) this.#limits.delete(other);
    const most = Math.max(1, Math.floor(Math.min(held, this.most(framework)) / 2));
    this.#limits.set(framework, { most, untilMs: this.#clock.monotonicMs() + this.#forMs });
  }

  /** Offers that it may have at a time. */
  most(framework: string): number {
    const limit = this.#limits.get(framework);
    return limit && limit.untilMs > this.#clock.monotonicMs() ? limit.most : Number.POSITIVE_INFINITY;
  }
}
