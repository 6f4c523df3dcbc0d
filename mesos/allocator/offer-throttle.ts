/**
 * Throttles frameworks that let offers expire, because unanswered offers withhold resources from other
 * frameworks. When an offer expires, the framework is temporarily limited to half the number of offers that
 * it was holding. Each further expiry halves the limit again.
 */
import type { Clock } from '../../lib/clock.ts';

interface Limit {
  most: number;
  untilMs: number;
}

export class OfferThrottle {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #forMs: number;
  readonly #limits = new Map<string, Limit>();

  /**
   * A Mesos framework that lets an offer expire gets a temporary limit on how many offers it may hold.
   * `forMs` is how long that limit lasts.
   */
  constructor(clock: Pick<Clock, 'monotonicMs'>, forMs: number) {
    this.#clock = clock;
    this.#forMs = forMs;
  }

  /**
   * Halves the number of outstanding offers that the framework may hold. Called when the framework lets an
   * offer expire. `held` is the number of offers that the framework was holding at that time.
   */
  lose(framework: string, held: number): void {
    for (const [other, { untilMs }] of this.#limits)
      if (untilMs <= this.#clock.monotonicMs()) this.#limits.delete(other);
    const most = Math.max(1, Math.floor(Math.min(held, this.most(framework)) / 2));
    this.#limits.set(framework, { most, untilMs: this.#clock.monotonicMs() + this.#forMs });
  }

  /** Returns the maximum number of outstanding offers for the framework. */
  most(framework: string): number {
    const limit = this.#limits.get(framework);
    return limit && limit.untilMs > this.#clock.monotonicMs() ? limit.most : Number.POSITIVE_INFINITY;
  }
}
