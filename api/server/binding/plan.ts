/**
 * Commits scheduler plans. A plan is a batch of bind and eviction decisions that a scheduler made from its
 * own copy of the cluster state. The API server validates the plan against the current state. Any number of
 * schedulers may therefore submit plans concurrently (shared-state scheduling; Omega, EuroSys'13).
 *
 * - A plan without evictions binds its tasks in one transaction per node. In AllOrNothing mode, a single
 *   transaction covers all nodes.
 * - A plan with evictions does not bind the preempting task yet. One atomic write marks the victims for
 *   deletion and nominates the preempting task for its node. In AllOrNothing mode, every task of the plan is
 *   nominated. The capacity is free only after the node agents confirm that the victims have stopped. A later
 *   plan without evictions then binds the task.
 */

import { names } from '../../kinds/names.ts';
import { asApiError } from '../../meta/api-error.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import {
  type BindBackend,
  type BindOutcome,
  type BindRequest,
  type BindRules,
  BindTransaction,
} from './bind-transaction.ts';
import { type EvictionRequest, evictAndNominate } from './plan-evictions.ts';

export interface Plan {
  /** Whether one rejected bind fails the whole plan (AllOrNothing) or only that bind (Incremental). */
  mode: 'AllOrNothing' | 'Incremental';
  /**
   * An optional store revision. If the resources allocated on a node have changed since this revision, every
   * bind to that node is rejected. A scheduler sets this field when its decision depends on more than the
   * node's free capacity. If the field is unset, a bind is rejected only when the task no longer fits.
   */
  revision: number | undefined;
  binds: readonly PlannedBind[];
  /**
   * The tasks to evict in order to make room for the plan as a whole, rather than for one particular task in
   * `binds`. Only a plan in AllOrNothing mode has such evictions.
   */
  evictions: readonly EvictionRequest[];
}

export interface PlannedBind extends BindRequest {
  /** The tasks that must be evicted to free capacity for this bind. */
  evictions: readonly EvictionRequest[];
}

/**
 * The maximum number of tasks bound in one transaction. etcd allows 128 operations, and each task needs one
 * compare and one put.
 */
const tasksPerTransaction = 60;
const nodesAtOnce = 32;

type Outcomes = Map<BindRequest, BindOutcome>;

/**
 * Commits a scheduler's plan, which is a batch of binds and evictions. Returns the outcome of each bind, in
 * order. If the plan's mode is AllOrNothing and its evictions fail, the promise rejects and no task is
 * evicted.
 */
export async function commitPlan(backend: BindBackend, plan: Plan): Promise<BindOutcome[]> {
  const outcomes: Outcomes = new Map();
  if (plan.mode === 'AllOrNothing') await commitTogether(backend, plan, outcomes);
  else await Promise.all([bindEach(backend, plan, outcomes), evictForEach(backend, plan, outcomes)]);
  return plan.binds.map((bind) => outcomes.get(bind));
}

async function commitTogether(backend: BindBackend, plan: Plan, outcomes: Outcomes): Promise<void> {
  const { revision, binds } = plan;
  const evictions = [...plan.evictions, ...binds.flatMap((bind) => bind.evictions)];
  if (evictions.length > 0) return evictAndNominate(backend, { binds, evictions });
  await bindAtOnce(backend, binds, { rules: { atomic: true, revision }, outcomes });
}

async function bindEach(backend: BindBackend, { revision, binds }: Plan, outcomes: Outcomes): Promise<void> {
  const byNode = groupedByNode(binds.filter(({ evictions }) => evictions.length === 0));
  await mapConcurrently([...byNode.values()], nodesAtOnce, async (list) => {
    for (const some of inBatches(backend, list))
      await bindAtOnce(backend, some, { rules: { atomic: false, revision }, outcomes });
  });
}

/**
 * Binds the tasks in one transaction. First waits until this API server has finished its other writes to the
 * resource allocations of the same nodes.
 */
async function bindAtOnce(
  backend: BindBackend,
  binds: readonly BindRequest[],
  { rules, outcomes }: { rules: BindRules; outcomes: Outcomes },
): Promise<void> {
  const nodes = [...groupedByNode(binds).keys()];
  try {
    await backend.allocations.takeAll(nodes, () => new BindTransaction(backend, binds, rules).run(outcomes));
  } catch (error) {
    for (const bind of binds) if (!outcomes.has(bind)) outcomes.set(bind, asApiError(error));
  }
}

/**
 * Splits a node's binds into batches that fit in one transaction. A task with PersistentVolumeClaims gets its
 * own batch, because it may write several additional objects.
 */
function inBatches({ cache }: BindBackend, list: readonly BindRequest[]): BindRequest[][] {
  const hasClaims = ({ namespace, name }: BindRequest): boolean => {
    const bytes = cache.kind(names.Task).get(`${namespace}/${name}`)?.bytes;
    return !!bytes && (bytes.includes('"persistentVolumeClaim"') || bytes.includes('"volumeClaimTemplate"'));
  };
  const portions = list.filter(hasClaims).map((one) => [one]);
  const others = portions.length === 0 ? list : list.filter((one) => !hasClaims(one));
  for (let at = 0; at < others.length; at += tasksPerTransaction)
    portions.push(others.slice(at, at + tasksPerTransaction));
  return portions;
}

async function evictForEach(backend: BindBackend, { binds }: Plan, outcomes: Outcomes): Promise<void> {
  const displacing = binds.filter(({ evictions }) => evictions.length > 0);
  await mapConcurrently(displacing, nodesAtOnce, async (bind) => {
    const act = evictAndNominate(backend, { binds: [bind], evictions: bind.evictions });
    outcomes.set(bind, await act.then(() => undefined, asApiError));
  });
}

function groupedByNode(binds: readonly BindRequest[]): Map<string, BindRequest[]> {
  return Map.groupBy(binds, ({ node }) => node);
}
