/**
 * Stands in for idle deployers. A deployer with nothing to do records what it saw in `status.idle`. This controller lets
 * it sleep once it sees the same, repeats the check at the application's interval, and removes the record at any
 * difference or doubt. The application controller scales the job accordingly.
 *
 * Invariants: a deployer sleeps only while these checks succeed (R13), and a namespace gets a bounded share of the
 * controller's time and connections (R14).
 */
import { deployerName } from '../../../api/kinds/applications/application-names.ts';
import { reachableCondition } from '../../../api/kinds/applications/deployer-heartbeat.ts';
import { minSleepIntervalMs } from '../../../api/kinds/applications/idle-digests.ts';
import { Application, CustomResourceDefinition, Job, Node, Service } from '../../../api/kinds/resources.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { durationMs } from '../../../lib/duration.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { TokenBuckets } from '../../../lib/token-buckets.ts';
import { isWritten } from '../../toolkit/ignoring-changes.ts';
import { outgoingCachedKinds } from '../../toolkit/outgoing/outgoing.ts';
import { isDeployerOf } from '../deployer-job.ts';
import { type CheckContext, cachedKinds, haveObjectsChanged, haveRefsChanged } from './check.ts';
import { isIdle, maySleep, obstacleToSleep, templateDigest } from './decide.ts';

/** It is high so that servers that do not answer delay no other namespace. */
const concurrency = 256;
export const maxChecksPerNamespace = 8;
const checkTimeoutMs = 10_000;
/** How long a check may wait for its turn before the deployer takes over. */
const maxDelayMs = 15_000;
const turnPollMs = 500;
/** Previews report their progress this often, however long the interval is. */
const maxObjectsIntervalMs = 60_000;
/** The pause after a failed check. The deployer runs meanwhile. */
const failurePauseMs = 300_000;
/** Gives each namespace about a twentieth of a core. */
const budget = { burst: 3000, refillMs: 20 };

/** Times on the monotonic clock. */
interface Schedule {
  objectsAtMs: number;
  refsAtMs: number;
  pausedUntilMs: number;
}

type Outcome =
  { type: 'same'; hasListedRefs: boolean } | { type: 'changed' } | { type: 'unknown'; why: string };

export function deployerSleepController(access: CheckContext['access'] = {}): ControllerDefinition {
  const checker = new Checker(access);
  const definition = controller(Application).options({ name: 'deployer-sleep', concurrency });
  for (const kind of new Set([...outgoingCachedKinds, ...cachedKinds, CustomResourceDefinition]))
    definition.reads(kind);
  return definition.reconcileKey((_key, context) => checker.reconcile(context));
}

class Checker {
  readonly #access: CheckContext['access'];
  readonly #schedules = new Map<string, Schedule>();
  /** The number of checks under way, by namespace. */
  readonly #running = new Map<string, number>();
  #budgets: TokenBuckets | undefined;

  constructor(access: CheckContext['access']) {
    this.#access = access;
  }

  async reconcile(context: ReconcileContext): Promise<Result | undefined> {
    const { key, cache, clock } = context;
    const application = cache(Application).get(key);
    if (!application) this.#schedules.delete(key);
    if (!application || !isIdle(application)) return undefined;
    const { namespace = '', name } = application.metadata;
    const { asleep } = application.status.idle!;
    const nowMs = clock.monotonicMs();
    const fresh = (): Schedule => ({ objectsAtMs: nowMs, refsAtMs: nowMs, pausedUntilMs: nowMs });
    const schedule = getOrCreate(this.#schedules, key, fresh);
    const dueMs = asleep ? schedule.objectsAtMs : schedule.pausedUntilMs;
    if (dueMs > nowMs) return { requeueAfterMs: dueMs - nowMs };
    const hasTurn = (this.#running.get(namespace) ?? 0) < maxChecksPerNamespace;
    if (!hasTurn && (!asleep || nowMs - dueMs < maxDelayMs)) return { requeueAfterMs: turnPollMs };
    const job = cache(Job).get({ namespace, name: deployerName(name) });
    if (!job || !isDeployerOf(job, application) || !maySleep(job))
      return { requeueAfterMs: maxObjectsIntervalMs };
    const outcome: Outcome = hasTurn
      ? await this.#check({ application, job, withRefs: !asleep || schedule.refsAtMs <= nowMs }, context)
      : { type: 'unknown', why: 'the other Git servers of its namespace answer too slowly' };
    if (!(await act({ application, job, outcome }, context))) return { requeueAfterMs: turnPollMs };
    if (outcome.type === 'changed') return undefined;
    if (outcome.type === 'unknown') {
      schedule.pausedUntilMs = nowMs + failurePauseMs;
      return { requeueAfterMs: failurePauseMs };
    }
    const intervalMs = Math.max(minSleepIntervalMs, durationMs(application.spec.source!.interval) ?? 0);
    if (outcome.hasListedRefs) schedule.refsAtMs = nowMs + intervalMs;
    schedule.objectsAtMs = Math.min(schedule.refsAtMs, nowMs + maxObjectsIntervalMs);
    return { requeueAfterMs: Math.max(1, schedule.objectsAtMs - clock.monotonicMs()) };
  }

  async #check(
    { application, job, withRefs }: { application: Application; job: Job; withRefs: boolean },
    { cache, client, clock, signal }: ReconcileContext,
  ): Promise<Outcome> {
    const { namespace = '' } = application.metadata;
    const why = obstacleToSleep(job, {
      services: cache(Service).list(namespace),
      nodes: () => cache(Node).list(),
    });
    if (why !== undefined) return { type: 'unknown', why };
    this.#budgets ??= new TokenBuckets({ clock, ...budget });
    const charge = (cost: number): void => {
      if (!this.#budgets?.take(namespace, cost))
        throw new Error('its namespace has used up its share of the checks');
    };
    const limit = new LinkedAbort(signal);
    const timer = clock.after(checkTimeoutMs, () =>
      limit.abort(new Error(`no answer after ${checkTimeoutMs / 1000} s`)),
    );
    const context = { cache, client, signal: limit.signal, access: this.#access, charge };
    this.#count(namespace, 1);
    try {
      if (await haveObjectsChanged(application, context)) return { type: 'changed' };
      if (withRefs && (await haveRefsChanged(application, context))) return { type: 'changed' };
      return { type: 'same', hasListedRefs: withRefs };
    } catch (error) {
      signal.throwIfAborted();
      return {
        type: 'unknown',
        why: `the controllers cannot check for it: ${messageOf(limit.signal.reason ?? error)}`,
      };
    } finally {
      this.#count(namespace, -1);
      timer.cancel();
      limit.release();
    }
  }

  #count(namespace: string, change: number): void {
    const count = (this.#running.get(namespace) ?? 0) + change;
    if (count === 0) this.#running.delete(namespace);
    else this.#running.set(namespace, count);
  }
}

/** Returns false if the application has changed since it was read. */
async function act(
  { application, job, outcome }: { application: Application; job: Job; outcome: Outcome },
  { client, clock, events }: ReconcileContext,
): Promise<boolean> {
  const { idle, ...status } = application.status;
  const write = async (next: Application['status']): Promise<boolean> =>
    sameJson(next, application.status) ||
    isWritten(() => client.updateStatus(Application, { ...application, status: next }));
  if (outcome.type === 'changed') return write(status);
  if (outcome.type === 'unknown') {
    const message = `job/${job.metadata.name} keeps running, because ${outcome.why}`;
    events.record(application, { type: 'Normal', reason: 'DeployerAwake', message });
    return !idle?.asleep || write(status);
  }
  if (!outcome.hasListedRefs) return true;
  const nowMs = clock.now();
  return write({
    ...status,
    conditions: withCondition(status.conditions, reachableCondition(status, nowMs), nowMs),
    idle: { asleep: { since: timestamp(nowMs), template: templateDigest(job) }, ...idle! },
  });
}
