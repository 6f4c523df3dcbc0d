/**
 * Submits the scheduler's decisions to the API server, and reports the outcome. The decisions are sent as
 * plans, which are batches of binds and evictions. Several plans can be in flight at the same time. A
 * decision takes effect only if the API server accepts it. A decision is discarded if another scheduler won a
 * race, the task was deleted, or the request failed.
 */
import { victimLimit } from '../api/kinds/scheduling/priority-bands.ts';
import { hasReason } from '../api/meta/api-error.ts';
import { splitKey } from '../api/meta/object-meta.ts';
import type { Bind, BindResult, Client, Eviction, Plan } from '../client/client.ts';
import { type Clock, sleep } from '../lib/clock.ts';
import type { Displacement, Placed } from './batch.ts';
import type { Resident } from './core/snapshot/residents.ts';

export interface CommitListener {
  onBound(placed: Placed): void;
  onBindFailed(placed: Placed, error: Error): void;
  onEvicted(displacement: Displacement): void;
  onEvictionFailed(displacement: Displacement, error: Error): void;
}

/** Counts the binds and evictions that the scheduler has sent to the API server since the process started. */
export interface CommitMetrics {
  plans: number;
  bound: number;
  /**
   * The number of binds that the API server rejected because another scheduler or a user made a conflicting
   * change first.
   */
  conflicts: number;
  /**
   * The number of bind and preemption decisions that were discarded because submitting them to the API server
   * failed. This includes the binds counted in `conflicts`.
   */
  thrownAway: number;
  /** The number of tasks evicted. */
  evicted: number;
}

export interface PlanCommitterOptions {
  client: Client;
  clock: Clock;
  metrics: CommitMetrics;
  listener: CommitListener;
}

/** The maximum number of requests that the plan committer sends to the API server concurrently. */
const maxInFlight = 4;
/**
 * The minimum interval between two requests that bind tasks to nodes. An API request is expensive compared
 * with one more binding in it. Waiting briefly lets tasks that arrive close together share a request.
 */
const gatherMs = 10;
/** How long the next request waits for those in flight. A busy API server thus gets fewer, larger plans. */
const busyGatherMs = 100;
const evictionsPerCall = 250;

export class PlanCommitter {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #listener: CommitListener;
  readonly #metrics: CommitMetrics;
  readonly #inFlight = new Set<Promise<void>>();
  #startedMs = Number.NEGATIVE_INFINITY;

  constructor({ client, clock, metrics, listener }: PlanCommitterOptions) {
    this.#client = client;
    this.#clock = clock;
    this.#metrics = metrics;
    this.#listener = listener;
  }

  /**
   * Resolves when another request to the API server may start. The scheduler waits for this before it makes
   * placement decisions. Otherwise the decisions could become stale while they wait to be sent.
   */
  async whenReady(): Promise<void> {
    while (this.#inFlight.size >= maxInFlight) await Promise.race(this.#inFlight);
    const busyMs = this.#startedMs + busyGatherMs - this.#clock.monotonicMs();
    if (this.#inFlight.size > 0 && busyMs > 0)
      await new Promise<void>((resolve) => {
        const timer = this.#clock.after(busyMs, resolve);
        void this.whenIdle().then(() => {
          timer.cancel();
          resolve();
        });
      });
    const restMs = this.#startedMs + gatherMs - this.#clock.monotonicMs();
    if (restMs > 0) await sleep(this.#clock, restMs);
  }

  async whenIdle(): Promise<void> {
    await Promise.all(this.#inFlight);
  }

  /**
   * Sends the binds and evictions to the API server. Each gang gets its own all-or-nothing request. Other
   * tasks share as few requests as possible, and succeed or fail individually.
   */
  commit(placed: readonly Placed[], displacements: readonly Displacement[]): void {
    for (const [gang, members] of byGang(placed)) this.#start(() => this.#bind(members, modeOf(gang)));
    for (const [gang, members] of byGang(displacements)) {
      const plans = gang === undefined ? inChunks(members) : [members];
      for (const plan of plans)
        if (plan.some(evictsAnyTask)) this.#start(() => this.#evict(plan, modeOf(gang)));
    }
  }

  /**
   * Runs a function that sends an API request, and counts the request as in flight until it finishes. The
   * function must handle its own errors, because nothing here catches a rejected promise.
   */
  #start(act: () => Promise<void>): void {
    this.#metrics.plans++;
    this.#startedMs = this.#clock.monotonicMs();
    const work = act().finally(() => this.#inFlight.delete(work));
    this.#inFlight.add(work);
  }

  async #bind(placed: readonly Placed[], mode: Plan['mode']): Promise<void> {
    const results = await this.#commit({ mode, binds: placed.map(bindOf) });
    for (const [position, one] of placed.entries()) {
      const error = results[position];
      if (error === undefined) {
        this.#metrics.bound++;
        this.#listener.onBound(one);
        continue;
      }
      this.#metrics.thrownAway++;
      if (hasReason(error, 'Conflict')) this.#metrics.conflicts++;
      this.#listener.onBindFailed(one, error);
    }
  }

  /**
   * Sends a scheduling plan to the API server. If the request as a whole fails, every bind in the plan is
   * reported as failed, although the server may have applied the plan.
   */
  async #commit(plan: Plan): Promise<BindResult[]> {
    try {
      return await this.#client.commit(plan);
    } catch (error) {
      const failure = error instanceof Error ? error : new Error(String(error));
      return plan.binds.map(() => failure);
    }
  }

  async #evict(displacements: readonly Displacement[], mode: Plan['mode']): Promise<void> {
    const binds = displacements.map((displacement) => {
      const { queued, preemption } = displacement;
      return { ...bindOf({ queued, node: preemption.node }), evictions: evictionsOf(displacement) };
    });
    const results = await this.#commit({ mode, binds });
    for (const [position, displacement] of displacements.entries()) {
      const error = results[position];
      if (error === undefined) {
        this.#metrics.evicted += evictionsOf(displacement).length;
        this.#listener.onEvicted(displacement);
      } else {
        this.#metrics.thrownAway++;
        this.#listener.onEvictionFailed(displacement, error);
      }
    }
  }
}

/** Splits evictions into chunks, to stay below the request size limit and keep responses fast. */
function inChunks(displacements: readonly Displacement[]): Displacement[][] {
  const portions: Displacement[][] = [];
  let remaining = 0;
  for (const displacement of displacements.filter(evictsAnyTask)) {
    if (remaining <= 0) {
      portions.push([]);
      remaining = evictionsPerCall;
    }
    portions.at(-1)?.push(displacement);
    remaining -= displacement.preemption.victims.length;
  }
  return portions;
}

function evictsAnyTask({ preemption: { victims } }: Displacement): boolean {
  return victims.some(({ isReservation }) => !isReservation);
}

function modeOf(gang: string | undefined): Plan['mode'] {
  return gang === undefined ? 'Incremental' : 'AllOrNothing';
}

function bindOf({ queued, node, lent }: Placed): Bind {
  return { ...taskOf(queued.task), node, ...(lent ? { lent } : {}) };
}

/**
 * Returns the evictions to request for a preemption. A victim is usually a running task, but it can also be
 * capacity that was set aside for another pending task. Victims of the second kind need no eviction, so they
 * are skipped.
 */
function evictionsOf({ queued, preemption }: Displacement): Eviction[] {
  const { node, victims, overridesBudgets, byMoves = false } = preemption;
  return victims
    .filter(({ isReservation }) => !isReservation)
    .map((victim) => ({
      ...taskOf(victim),
      ...(byMoves && victim.priority >= victimLimit(queued.task)
        ? {
            reason: 'Moved',
            message: `evicted to free capacity for task ${queued.task.key} on node ${node}; the evicted task was chosen because it fits on another node`,
          }
        : { reason: 'Preempted', message: preemptionMessage(victim, { by: queued.task.key, node }) }),
      ...(overridesBudgets ? { overridesBudget: true } : {}),
    }));
}

/** Returns the status message for a preempted task. */
function preemptionMessage({ gang }: Resident, { by, node }: { by: string; node: string }): string {
  return `preempted ${gang ? 'with its gang ' : ''}by ${by} on node ${node}`;
}

/** Groups decisions by gang. Tasks outside any gang are under the key undefined. */
function byGang<Decided extends { gang?: string }>(
  decided: readonly Decided[],
): Map<string | undefined, Decided[]> {
  const gangs = Map.groupBy(decided, (one) => one.gang);
  return gangs;
}

function taskOf({ key, uid }: { key: string; uid: string }): {
  namespace: string;
  name: string;
  uid: string;
} {
  const { namespace = '', name } = splitKey(key);
  return { namespace, name, uid };
}
