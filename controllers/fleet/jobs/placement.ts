/**
 * The controller that holds jobs at the hub until a member cluster can start them. It only writes the choice to
 * `status.dispatch`, and never calls a member. dispatch.ts acts on the choice.
 */
import { concurrencyIgnoringQueue, isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { Job, MemberCluster, PriorityClass } from '../../../api/kinds/resources.ts';
import { type Condition, conditionOf } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { applicantOf, prioritiesOf } from '../../scheduling/queue/applicants.ts';
import { byAge } from '../../toolkit/by-age.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { statusBody, statusWrite } from '../../toolkit/writes.ts';
import type { Member } from '../members/member.ts';
import { type MemberPool, withSources } from '../members/pool.ts';
import { type Choice, decidePlacements } from './decide.ts';
import { FreeCapacity, taskNeeds } from './free-capacity.ts';
import { assignedStatus, waitingStatus } from './status.ts';

const passKey = 'jobs';
const stageIndex = 'dispatch-stage';
const maxWritesPerPass = 64;
/** How often to retry waiting jobs. No watch event reports that a member's refusal or a reservation has expired. */
const retryMs = 5_000;
const retryWriteMs = 3 * retryMs;
/**
 * How long capacity stays reserved for a dispatched job whose pods do not exist yet. The limit keeps a job that is
 * stuck, for example on a quota, from blocking the member.
 */
const reservationMs = 30_000;

type StatusChange = [Job, Job['status']];

function stageOf(job: Job): string[] {
  const { metadata, spec, status } = job;
  if (!spec.placement || spec.suspend || metadata.deletionTimestamp || isFinished(job)) return [];
  if (status.dispatch?.restored) return [];
  return status.dispatch?.cluster === undefined
    ? ['waiting']
    : status.phase === 'Running'
      ? []
      : ['starting'];
}

export function jobPlacementController(pool: MemberPool): ControllerDefinition {
  const placer = new JobPlacer(pool);
  const definition = controller(Job)
    .when(() => false)
    .watches(
      Job,
      (job) => stageOf(job).map(() => passKey),
      ({ object }) => object.spec.placement !== undefined,
    )
    .watches(MemberCluster, () => [passKey])
    .index(Job, stageIndex, stageOf)
    .reads(PriorityClass)
    .options({ name: 'job-placement', gatherMs: 25, backoff: { baseMs: 10, maxMs: retryMs } })
    .reconcileKey((_key, context) => placer.place(context));
  return withSources(
    definition,
    pool.watchesCapacity(passKey),
    pool.watchesReadiness(() => [passKey]),
  );
}

class JobPlacer {
  readonly #pool: MemberPool;
  /** Maps a job to the version that this controller wrote, which the cache may not have yet. */
  readonly #written = new WeakMap<Job, Job>();
  /** When to retry a job whose status write failed. Until then it is skipped, so that it cannot block other jobs. */
  readonly #retryTimesMs = new WeakMap<Job, number>();
  readonly #priorities = new WeakMap<Job, number>();

  constructor(pool: MemberPool) {
    this.#pool = pool;
  }

  async place(context: ReconcileContext): Promise<Result | undefined> {
    const { cache, clock } = context;
    const unplaced = cache(Job)
      .by(stageIndex, 'waiting')
      .map((job) => this.#latest(job));
    if (unplaced.length === 0) return undefined;
    const nowMs = clock.now();
    const starting = [...unplaced, ...cache(Job).by(stageIndex, 'starting')].filter(
      ({ status: { dispatch } }) => dispatch?.time && nowMs - Date.parse(dispatch.time) < reservationMs,
    );
    const candidates = cache(MemberCluster)
      .list()
      .map((cluster) => {
        const member = this.#pool.ready(cluster.metadata.name);
        return { cluster, free: member && freeCapacityOf(member, starting) };
      });
    const waiting = this.#inOrder(
      unplaced.filter(
        (job) => job.status.dispatch?.cluster === undefined && nowMs >= (this.#retryTimesMs.get(job) ?? 0),
      ),
      context,
    );
    const writes: StatusChange[] = [];
    for (const [job, choice] of decidePlacements(waiting, candidates, nowMs)) {
      const status = changedStatus(job, choice, nowMs);
      if (status) writes.push([job, status]);
      // The watch events of these writes trigger the next pass.
      if (writes.length === maxWritesPerPass) break;
    }
    if (writes.length > 0) await this.#write(writes, context);
    return { requeueAfterMs: retryMs };
  }

  /** Tries one transaction, which is cheapest. A single job can make it fail, so falls back to separate writes. */
  async #write(changes: readonly StatusChange[], context: ReconcileContext): Promise<void> {
    try {
      const written = await context.client.transact(
        changes.map(([job, status]) => statusWrite(Job, job, status)),
      );
      for (const [index, [job]] of changes.entries()) this.#written.set(job, written[index] as Job);
    } catch {
      await Promise.all(changes.map((change) => this.#writeOne(change, context)));
    }
  }

  async #writeOne([job, status]: StatusChange, { client, clock, events }: ReconcileContext): Promise<void> {
    try {
      await ignoringChanges(async () =>
        this.#written.set(job, await client.updateStatus(Job, statusBody(job, status))),
      );
    } catch (error) {
      this.#retryTimesMs.set(job, clock.now() + retryWriteMs);
      events.record(job, { type: 'Warning', reason: 'FailedDispatch', message: messageOf(error) });
    }
  }

  #latest(job: Job): Job {
    const written = this.#written.get(job);
    return written ? this.#latest(written) : job;
  }

  #inOrder(jobs: Job[], { cache }: ReconcileContext): Job[] {
    const classes = prioritiesOf(cache(PriorityClass).list());
    for (const job of jobs)
      if (!this.#priorities.has(job)) this.#priorities.set(job, applicantOf(job, classes).priority);
    return jobs.sort(
      (left, right) => this.#priorities.get(right)! - this.#priorities.get(left)! || byAge(left, right),
    );
  }
}

function changedStatus(job: Job, choice: Choice, nowMs: number): Job['status'] | undefined {
  if ('cluster' in choice) return assignedStatus(job, choice, nowMs);
  const { message, observedGeneration } = conditionOf(job.status.conditions, 'Dispatched') ?? {};
  return message === choice.message && observedGeneration === job.metadata.generation
    ? undefined
    : waitingStatus(job, choice, nowMs);
}

function isUnschedulable({ type, status }: Condition): boolean {
  return (type === 'Scheduled' || type === 'PodScheduled') && status === 'False';
}

/** Returns a member's free capacity, less the pods that are about to get a node or that it has yet to create. */
function freeCapacityOf({ name, capacity }: Member, starting: readonly Job[]): FreeCapacity {
  const free = new FreeCapacity(capacity.nodes());
  for (const { spec, status } of capacity.unboundPods())
    if (!status.conditions?.some(isUnschedulable)) free.reserve(taskNeeds(spec), 1);
  for (const job of starting)
    if (job.status.dispatch?.cluster === name)
      free.reserve(
        taskNeeds(job.spec.template.spec),
        concurrencyIgnoringQueue(job) - capacity.podsOf(keyOf(job)),
      );
  return free;
}
