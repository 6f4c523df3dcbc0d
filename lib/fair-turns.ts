/**
 * Shares the event loop of a process between tenants. Code that is about to compute on a tenant's input awaits
 * `take`. Everything that then runs before the next wait for I/O or a timer counts as that tenant's turn.
 *
 * Invariant: tenants get their turns in rotation, and a tenant whose turn was long pauses before its next one. The
 * pauses limit the expensive input of all tenants together to half of the process's time, so that others can
 * complete several steps in between (design 0048).
 */
import type { Clock } from './clock.ts';
import { nextTurn } from './in-turns.ts';

/** A turn this long pauses its tenant. Shorter turns yield to pending I/O once they add up to this length. */
const longTurnMs = 20;
/**
 * Caps a tenant's pause, because a turn also looks long if the whole process was suspended. With many busy tenants,
 * the cap also lets them use all of the process's time.
 */
const maxPauseMs = 2000;

export class FairTurns {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** The waiting callers of each tenant that is not paused. The first tenant is next. */
  readonly #ready = new Map<string, (() => void)[]>();
  readonly #paused = new Map<string, (() => void)[]>();
  #isServing = false;
  #sinceIoMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.clock = clock;
  }

  /** Resolves when it is the tenant's turn. The callers of one tenant are served in order. */
  take(tenant: string): Promise<void> {
    return new Promise((start) => {
      const waiting = this.#paused.get(tenant) ?? this.#ready.get(tenant);
      if (waiting) waiting.push(start);
      else this.#enqueue(tenant, [start]);
    });
  }

  #enqueue(tenant: string, waiting: (() => void)[]): void {
    if (waiting.length === 0) return;
    this.#ready.set(tenant, waiting);
    if (!this.#isServing) void this.#serve();
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    // Let the work that is already under way finish, so that its time is not charged to the first tenant.
    await microtasksDone();
    for (const [tenant, waiting] of this.#ready) {
      const startMs = this.clock.monotonicMs();
      waiting.shift()?.();
      await microtasksDone();
      const spentMs = this.clock.monotonicMs() - startMs;
      this.#ready.delete(tenant);
      if (spentMs >= longTurnMs) this.#pause(tenant, waiting, spentMs);
      else this.#enqueue(tenant, waiting);
      this.#sinceIoMs += spentMs;
      if (this.#sinceIoMs < longTurnMs) continue;
      this.#sinceIoMs = 0;
      await nextTurn();
    }
    this.#isServing = false;
  }

  #pause(tenant: string, waiting: (() => void)[], spentMs: number): void {
    this.#paused.set(tenant, waiting);
    // Pause longer if several tenants are paused. Otherwise two expensive tenants would fill each other's pauses.
    const pauseMs = spentMs * (2 * this.#paused.size - 1);
    this.clock.after(Math.min(pauseMs, maxPauseMs), () => {
      this.#paused.delete(tenant);
      this.#enqueue(tenant, waiting);
    });
  }
}

/** Resolves once no microtask is left, which is when Node.js runs a `nextTick` callback queued by a microtask. */
function microtasksDone(): Promise<void> {
  return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
}
