/**
 * Binds tasks to nodes in one store transaction, on behalf of a scheduler. One transaction covers one node,
 * or several nodes if the binds must be atomic.
 *
 * Each node has an allocation record in the store, which lists the tasks bound to it. The transaction writes
 * the tasks and these records together. It succeeds only if no task, node or record has changed since it was
 * read. A node's capacity is therefore never exceeded, even with many schedulers and API servers. Conflicts
 * are detected per node, so no cluster-wide lock is needed (Omega, EuroSys'13 section 3.4).
 */

import { names } from '../../kinds/names.ts';
import { agentLacks, taskResourcesAnnotation } from '../../kinds/nodes/agent-features.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { checksRuntimeHandlers, runtimeHandlersOf } from '../../kinds/nodes/runtime-handlers.ts';
import { isKubernetesPod } from '../../kinds/pods/pod-owner.ts';
import { mayBorrow, schedulableCapacity } from '../../kinds/scheduling/reclaimed-resources.ts';
import { inlineVolumeTypesOf, missingVolumeType } from '../../kinds/storage/volume-access.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { hasTaskResources } from '../../kinds/tasks/task-resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import { conditionOf, withCondition } from '../../meta/conditions.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import type { KeyValue, Operation, TransactionResult } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { CachedObject, encodeWrite } from '../objects/cached-object.ts';
import { allocationKey, storeKey } from '../objects/keys.ts';
import { conflict, notFound } from '../objects/object-lifecycle.ts';
import {
  type Allocation,
  type AllocationRecord,
  allocationWrite,
  diskResource,
  type NodeSpace,
  type PlannedRecord,
  readAllocation,
  sumOf,
  type TaskAllocation,
  takenBy,
  taskAllocation,
  whyNotFitting,
  withDevices,
} from '../writes/allocation.ts';
import { withAllocatedPorts } from '../writes/host-port-allocation.ts';
import { takenWithUnit, unitFor } from '../writes/reservation-units.ts';
import { ClaimPlan, ClaimSnapshots, type TaskClaims } from './bind-claims.ts';

export interface BindRequest {
  namespace: string;
  name: string;
  /** If set, the bind succeeds only if the task still has this UID. */
  uid?: string;
  node: string;
  /**
   * Whether the task runs on reclaimed resources: CPU and memory that other tasks have requested but do not
   * use.
   */
  lent?: boolean;
}

/** The result of one bind: an error, or undefined if the task was bound. */
export type BindOutcome = ApiError | undefined;

export type BindBackend = Pick<
  Backend,
  'writes' | 'objects' | 'cache' | 'allocations' | 'disruptions' | 'clock' | 'random' | 'logger'
>;

export interface BindRules {
  /** Whether the tasks are bound to their nodes atomically: either all of them are bound, or none. */
  atomic: boolean;
  /**
   * An optional store revision. If the resources allocated on a node have changed since this revision, every
   * bind to that node is rejected, even if the task would fit.
   */
  revision: number | undefined;
}

const maxAttempts = 16;

interface Accepted {
  request: BindRequest;
  task: CachedObject;
  /** The bound task, encoded for the store. */
  value: Buffer;
}

/**
 * The last known state of one node: its Node object, and the stored record of the resources allocated on the
 * node. Both are read from the cache or from the store.
 */
interface SeenNode {
  node: CachedObject | undefined;
  record: AllocationRecord | PlannedRecord | undefined;
}

interface BindDecision {
  accepted: Accepted[];
  refused: Map<BindRequest, ApiError>;
  /** Maps the name of each node that receives a task to the node's updated record of allocated resources. */
  allocations: Map<string, Allocation>;
  claims: ClaimPlan;
}

/**
 * Binds a set of tasks to nodes. The first attempt uses cached state. After a conflict, the transaction is
 * retried with fresh state from the store.
 */
export class BindTransaction {
  readonly #backend: BindBackend;
  readonly #rules: BindRules;
  #open: readonly BindRequest[];
  readonly #nodes = new Map<string, SeenNode>();
  readonly #tasks = new Map<string, CachedObject | undefined>();
  readonly #claims: ClaimSnapshots;
  /**
   * Whether the nodes, tasks and PersistentVolumeClaims were read from the store rather than the cache. The
   * cache may be stale, so the rejection of a bind is final only if this field is true.
   */
  #fresh = false;

  constructor(backend: BindBackend, requests: readonly BindRequest[], rules: BindRules) {
    this.#backend = backend;
    this.#claims = new ClaimSnapshots(backend);
    this.#rules = rules;
    this.#open = requests;
    const { cache, allocations } = backend;
    for (const request of requests) {
      const { node } = request;
      if (!this.#nodes.has(node))
        this.#nodes.set(node, { node: cache.kind(names.Node).get(node), record: allocations.get(node) });
      this.#tasks.set(keyOf(request), cache.kind(names.Task).get(keyOf(request)));
    }
  }

  /**
   * Runs the transaction and records the result of each bind in `outcomes`. Throws if a store call fails.
   * Some binds may then have no recorded result. Depending on the error, those binds may or may not have been
   * committed.
   */
  async run(outcomes: Map<BindRequest, BindOutcome>): Promise<void> {
    for (let attempt = 0; attempt < maxAttempts && this.#open.length > 0; attempt++)
      await this.#attempt(outcomes);
    for (const request of this.#open)
      outcomes.set(
        request,
        conflict(
          names.Task,
          request.name,
          'cannot bind the task, because it or its node was modified concurrently too many times; please try again',
        ),
      );
  }

  async #attempt(outcomes: Map<BindRequest, BindOutcome>): Promise<void> {
    const decision = this.#decide();
    const { accepted, refused } = decision;
    if (accepted.length > 0 && !(this.#rules.atomic && refused.size > 0)) {
      const result = await this.#commit(decision);
      if (!result.succeeded) return await this.#learn(decision, result.current);
      for (const { request } of accepted) outcomes.set(request, undefined);
      this.#open = [...refused.keys()];
    }
    if (refused.size === 0) return;
    if (!this.#fresh) return this.#refetch();
    for (const request of this.#open)
      outcomes.set(request, refused.get(request) ?? abortedWithPlan(request, refused));
    this.#open = [];
  }

  #decide(): BindDecision {
    const claims = new ClaimPlan(this.#claims);
    const decision: BindDecision = { accepted: [], refused: new Map(), allocations: new Map(), claims };
    const spaces = new Map<string, NodeSpace>();
    for (const request of this.#open) {
      const seen = this.#nodes.get(request.node);
      const space = seen && (spaces.get(request.node) ?? this.#spaceOf(request.node, seen));
      if (space instanceof ApiError || !space) {
        const missing = this.#tasks.get(keyOf(request)) ? undefined : notFound(names.Task, request.name);
        decision.refused.set(request, missing ?? space ?? notFound(names.Node, request.node));
        continue;
      }
      spaces.set(request.node, space);
      this.#decideOne(request, space, decision);
    }
    return decision;
  }

  #decideOne(request: BindRequest, space: NodeSpace, decision: BindDecision): void {
    const { accepted, refused, allocations } = decision;
    const key = keyOf(request);
    const object = this.#tasks.get(key);
    const task = object?.read<Task>();
    const refusal = taskBindError(request, task, space.allocation);
    if (refusal || !object || !task) {
      refused.set(request, refusal ?? notFound(names.Task, request.name));
      return;
    }
    const fit = fitOf(task, request, { space, claims: decision.claims });
    if (typeof fit === 'string') {
      const why = `it does not fit on node ${request.node}: ${fit}`;
      refused.set(request, conflict(names.Task, request.name, why));
      return;
    }
    const { placed, wanted, claimed, taken } = fit;
    decision.claims.take(claimed, space);
    space.allocation.tasks[key] = wanted;
    addAmounts(space.used, taken);
    allocations.set(request.node, space.allocation);
    const nowMs = this.#backend.clock.now();
    const bound = boundTask(placed, { node: request.node, wanted, claimed, nowMs });
    const value = encodeWrite(names.Task, bound, { current: object });
    accepted.push({ request, task: object, value });
  }

  #spaceOf(name: string, { node, record }: SeenNode): NodeSpace | ApiError {
    const { revision } = this.#rules;
    if (!node) return notFound(names.Node, name);
    if (revision !== undefined && record && record.modRevision > revision)
      return conflict(
        names.Node,
        name,
        `the resources allocated on the node changed at revision ${record.modRevision}, after the scheduler chose this node at revision ${revision}`,
      );
    const allocation = readAllocation(record);
    return { allocation, used: sumOf(allocation), ...node.fact(nodeSupplyOf) };
  }

  async #commit({ accepted, allocations, claims }: BindDecision): Promise<TransactionResult> {
    const records = [...allocations].map(([name, allocation]) => ({
      name,
      ...allocationWrite(name, this.#nodes.get(name)?.record, allocation),
    }));
    const nodes = records.map(({ name }) => ({
      key: storeKey(names.Node, name),
      modRevision: this.#nodes.get(name)?.node?.revision ?? 0,
    }));
    const tasks = accepted.map(({ task }) => ({
      key: storeKey(names.Task, task.key),
      modRevision: task.revision,
    }));
    const puts = accepted.map(
      ({ task, value }): Operation => ({ type: 'put', key: storeKey(names.Task, task.key), value }),
    );
    const result = await this.#backend.writes.transact({
      compares: [...records.map(({ compare }) => compare), ...nodes, ...tasks, ...claims.compares],
      operations: [...records.flatMap(({ operation }) => operation ?? []), ...puts, ...claims.operations],
    });
    if (result.succeeded) {
      const { revision: modRevision } = result;
      for (const { name, operation } of records)
        this.#backend.allocations.wrote(name, operation, modRevision);
      for (const { task, value } of accepted)
        this.#backend.cache.wrote(names.Task, task.key, { value, modRevision });
    }
    return result;
  }

  /**
   * Refreshes the local copies of the nodes, tasks and PersistentVolumeClaims that the binds involve. Called
   * after a store transaction has failed. `current` holds the up-to-date values, which the store returns with
   * the failure.
   */
  async #learn(
    { accepted, allocations, claims }: BindDecision,
    current: (KeyValue | undefined)[],
  ): Promise<void> {
    const count = allocations.size;
    for (const [index, name] of [...allocations.keys()].entries()) {
      const node = current[count + index];
      this.#nodes.set(name, { record: current[index], node: node && CachedObject.fromStore(name, node) });
    }
    for (const [index, { task }] of accepted.entries()) {
      const kv = current[2 * count + index];
      this.#tasks.set(task.key, kv && CachedObject.fromStore(task.key, kv));
    }
    await claims.learn(current.slice(2 * count + accepted.length));
    // Record whether every task in the remaining bind requests has now been read from the store. Until then,
    // rejecting a bind is not final, because the rejection may be based on a stale cache.
    //
    // The store sent back current copies of only the tasks in the failed transaction. Binds that this server
    // rejected beforehand were not in that transaction, so their tasks may still be stale.
    this.#fresh = accepted.length === this.#open.length;
  }

  async #refetch(): Promise<void> {
    const { writes: store } = this.#backend;
    const nodes = new Set(this.#open.map(({ node }) => node));
    await Promise.all([
      ...[...nodes].map(async (name) => {
        const [record, { kv: node }] = await Promise.all([
          store.get(allocationKey(name)),
          store.get(storeKey(names.Node, name)),
        ]);
        this.#nodes.set(name, { record: record.kv, node: node && CachedObject.fromStore(name, node) });
      }),
      ...this.#open.map(async (request) => {
        const key = keyOf(request);
        const { kv } = await store.get(storeKey(names.Task, key));
        this.#tasks.set(key, kv && CachedObject.fromStore(key, kv));
      }),
    ]);
    await this.#claims.fetch(this.#open.map((request) => this.#tasks.get(keyOf(request))));
    this.#fresh = true;
  }
}

function keyOf({ namespace, name }: BindRequest): string {
  return `${namespace}/${name}`;
}

/**
 * Returns the error for a bind that is valid on its own but fails because of its batch. The batch is
 * all-or-nothing, and other binds in it were rejected.
 */
function abortedWithPlan({ name }: BindRequest, refused: ReadonlyMap<BindRequest, ApiError>): ApiError {
  const [first] = refused.values();
  return conflict(
    names.Task,
    name,
    `its binding is part of an all-or-nothing batch, and ${refused.size} of the bindings in that batch were rejected: ${first?.message}`,
  );
}

/**
 * Extracts from a Node what is needed to check whether tasks fit on it, such as its schedulable capacity and
 * its devices. Current allocations are not subtracted. The watch cache can memoize the result for each
 * version of the Node: call `cachedNode.fact(nodeSupplyOf)`.
 */
export function nodeSupplyOf(node: AnyObject): Omit<NodeSpace, 'allocation' | 'used'> {
  const { metadata, status } = node as Node;
  const devices = (status.devices ?? []).map((device) => device.name);
  const { volumeDirectory, volumeTypes, volumeLimits, conditions } = status;
  const sharesPorts = conditionOf(conditions, 'Unconfined')?.status === 'True';
  const { labels } = metadata;
  return {
    capacity: schedulableCapacity(status),
    devices,
    volumeDirectory,
    volumeTypes,
    volumeLimits,
    runtimeHandlers: runtimeHandlersOf(status),
    ignoresTaskResources: agentLacks(node as Node, taskResourcesAnnotation),
    labels,
    sharesPorts,
  };
}

export function missingSupportReason(
  task: Task,
  node: Pick<NodeSpace, 'volumeTypes' | 'runtimeHandlers' | 'ignoresTaskResources'>,
): string | undefined {
  const { spec } = task;
  const { runtimeHandler } = spec;
  if (runtimeHandler !== undefined && !node.runtimeHandlers?.includes(runtimeHandler)) {
    // As in Kubernetes, a Pod can be bound to such a node, which then reports why the Pod cannot start.
    const isReported = isKubernetesPod(task) && checksRuntimeHandlers(node.runtimeHandlers);
    if (!isReported) return `the node does not have the runtime handler ${runtimeHandler}`;
  }
  if (node.ignoresTaskResources && hasTaskResources(spec))
    return "the node's agent is too old to enforce spec.resources; upgrade the node";
  const type = missingVolumeType(inlineVolumeTypesOf(spec), node);
  return type && `the node does not support ${type} volumes`;
}

function taskBindError(
  { name, uid, node, lent }: BindRequest,
  task: Task | undefined,
  { tasks }: Allocation,
): ApiError | undefined {
  if (!task) return notFound(names.Task, name);
  const { metadata, spec, status } = task;
  if (uid !== undefined && uid !== metadata.uid)
    return conflict(
      names.Task,
      name,
      `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${metadata.uid}`,
    );
  if (metadata.deletionTimestamp !== undefined) return conflict(names.Task, name, 'it is being deleted');
  if (spec.nodeName !== undefined)
    return conflict(names.Task, name, `it is already bound to node ${spec.nodeName}`);
  if ((spec.schedulingGates ?? []).length > 0)
    return conflict(names.Task, name, 'it still has scheduling gates');
  if (isTerminal(status.phase))
    return conflict(names.Task, name, `it has already terminated (${status.phase})`);
  if (lent && !mayBorrow(spec))
    return conflict(
      names.Task,
      name,
      'the task may not use reclaimed resources (requested by other tasks but unused). It must be in the batch or best-effort priority band, and must opt in with spec.lentRoom: Allowed, which is the default only for tasks of a batch job',
    );
  if (Object.hasOwn(tasks, `${metadata.namespace}/${name}`))
    return conflict(
      names.Task,
      name,
      `node ${node} still has resources allocated to an earlier task with the same name`,
    );
  return undefined;
}

interface Fit {
  /** The task with its dynamic host ports allocated. */
  placed: Task;
  wanted: TaskAllocation;
  claimed: TaskClaims;
  /**
   * The resources that this task takes from the node's free capacity, by resource name. Anything that the
   * task takes from a Reservation is excluded, because that capacity is already allocated.
   */
  taken: ResourceAmounts;
}

/**
 * Returns the resources that would be allocated to the task on the node. If the task does not fit, returns a
 * message that explains why. Has no side effects.
 */
function fitOf(
  task: Task,
  { node, lent }: BindRequest,
  { space, claims }: { space: NodeSpace; claims: ClaimPlan },
): Fit | string {
  const placed = withAllocatedPorts(task, space.allocation, space.sharesPorts ? `/${node}` : undefined);
  if (!placed) return 'all host ports that can be assigned automatically are in use';
  const unsupported = missingSupportReason(task, space);
  if (unsupported !== undefined) return unsupported;
  const claimed = claims.resolveClaims(placed, node, space);
  if (typeof claimed === 'string') return claimed;
  const own = taskAllocation(placed);
  const unit = lent ? undefined : unitFor(placed, space.allocation.tasks, own.requests);
  const asked = { ...own, ...(lent ? { lent } : {}), ...(unit === undefined ? {} : { unit }) };
  const wanted = withDevices(space, claimed.keys.length > 0 ? { ...asked, claims: claimed.keys } : asked);
  const fromNode =
    unit === undefined ? own.requests : takenWithUnit(space.allocation.tasks, unit, own.requests);
  const problem = whyNotFitting(space, requiredFromNode(asked, fromNode, claimed.bytes));
  const taken = unit === undefined ? takenBy(asked) : fromNode;
  return problem ?? (wanted ? { placed, wanted, claimed, taken } : 'no GPU has enough free capacity');
}

/**
 * Returns the resources that must be free on the node to bind a task. These are the `requests` that no
 * Reservation covers, plus `bytes` of disk space for the task's new volumes.
 *
 * Even if the task uses a Reservation, its volumes are charged to the node and not to the Reservation. The
 * reason is that volumes keep their disk space after the task is deleted.
 */
function requiredFromNode(
  { unit: _unit, ...own }: TaskAllocation,
  requests: ResourceAmounts,
  bytes: number,
): TaskAllocation {
  if (bytes === 0) return { ...own, requests };
  return { ...own, requests: { ...requests, [diskResource]: (requests[diskResource] ?? 0) + bytes } };
}

interface Place {
  node: string;
  wanted: TaskAllocation;
  claimed: TaskClaims;
  nowMs: number;
}

function boundTask(task: Task, { node, wanted, claimed, nowMs }: Place): AnyObject {
  const { pending: _pending, nominatedNodeName: _nominated, ...status } = task.status;
  const conditions = withCondition(status.conditions, { type: 'Scheduled', status: 'True' }, nowMs);
  return {
    ...task,
    spec: {
      ...task.spec,
      nodeName: node,
      ...(wanted.devices ? { devices: wanted.devices } : {}),
      ...(wanted.claims ? { claimPaths: claimed.paths } : {}),
      ...(Object.keys(claimed.volumes).length > 0 ? { claimVolumes: claimed.volumes } : {}),
      ...(wanted.lent ? { lent: true } : {}),
      ...(wanted.unit === undefined ? {} : { unit: splitKey(wanted.unit).name }),
    },
    status: { ...status, conditions },
  } as AnyObject;
}
