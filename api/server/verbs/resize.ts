/**
 * Handles PUT and PATCH tasks/{name}/resize, which changes the CPU and memory of a running task. One
 * transaction writes both the task and the record of the resources allocated on its node. Allocations
 * therefore never exceed the node's capacity. When a task shrinks, the released resources become free only
 * after the node agent has applied the change.
 *
 * To retry a resize that was deferred, a client can send a request that changes nothing.
 *
 * A placeholder task runs no process and only holds capacity for a Reservation. A resize of a placeholder
 * task is never deferred: it succeeds or fails immediately.
 */
import { isDeepStrictEqual } from 'node:util';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { freeInUnit, type UnitCapacity } from '../../kinds/reservations/reservation-units.ts';
import { reclaimedResourceNames, schedulableCapacity } from '../../kinds/scheduling/reclaimed-resources.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { taskRequests } from '../../kinds/tasks/task-request.ts';
import {
  resizeCauses,
  resizeInProgress,
  resizePending,
  withResources,
} from '../../kinds/tasks/task-resize.ts';
import { hasTaskResources } from '../../kinds/tasks/task-resources.ts';
import { type NewCondition, withCondition } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatAmount, largerAmounts, type ResourceAmounts } from '../../meta/quantity.ts';
import { admit } from '../admission/admission.ts';
import { admitResizeInQueue } from '../admission/queue-use.ts';
import { reviewOf } from '../admission/reviews/review.ts';
import { storedHandler } from '../admission/runtime-class.ts';
import { trackUpdate } from '../apply/tracking.ts';
import { type Call, keyOfCall } from '../call.ts';
import { decodeJson } from '../http/decode-body.ts';
import { writeParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { checkFields } from '../objects/field-validation.ts';
import { bumpGeneration, checkPreconditions, conflict } from '../objects/object-lifecycle.ts';
import { objectOf, validateObject } from '../objects/object-validation.ts';
import { applyPatch } from '../patch/patch.ts';
import { objectResponse } from '../responses/object-response.ts';
import { invalidError } from '../schema/field-errors.ts';
import { type Allocation, sumOf, type TaskAllocation, withoutTask } from '../writes/allocation.ts';
import type { AllocatedSpace } from '../writes/object-store.ts';
import { unitCapacityOf } from '../writes/reservation-units.ts';
import { jsonBody } from './body.ts';
import { readObject } from './get.ts';
import { checkNames, requireVisibleToNode } from './update.ts';

type Proposal = (stored: AnyObject) => AnyObject;

export async function updateResize(call: Call): Promise<ApiResponse> {
  const body = objectOf(call.served, jsonBody(call));
  return resize(call, () => body);
}

export async function patchResize(call: Call): Promise<ApiResponse> {
  const patch = decodeJson(call.request.body);
  const type = call.request.headers['content-type'] ?? '';
  const { kind } = call.served;
  return resize(call, (stored) => objectOf(call.served, applyPatch(type, patch, stored, kind)));
}

async function resize(call: Call, propose: Proposal): Promise<ApiResponse> {
  const { backend, served, query } = call;
  const { dryRun } = writeParameters(query);
  call.audit.dryRun = dryRun;
  await admitResize(call, propose);
  const { object } = await backend.objects.changeWithAllocation(
    served.kind,
    keyOfCall(call),
    (current, space) => decideResize(call, current, { propose, space }),
    { dryRun },
  );
  return objectResponse(call, object);
}

/**
 * Runs admission for a resize against the current task. Admission can reject the resize but cannot modify it.
 */
async function admitResize(call: Call, propose: Proposal): Promise<void> {
  const review = reviewOf(call, 'UPDATE', { isFixed: true });
  if (!review) return;
  const old = (await readObject(call)).parse();
  await review.checkFixed({ object: propose(structuredClone(old)), old });
}

function decideResize(
  call: Call,
  current: CachedObject,
  { propose, space }: { propose: Proposal; space: AllocatedSpace },
): { object: AnyObject; allocation: Allocation } {
  const { kind } = call.served;
  const old = current.parse();
  requireVisibleToNode(call, old);
  const proposed = propose(structuredClone(old));
  checkNames(call, proposed);
  const level = writeParameters(call.query).fieldValidation;
  call.warnings = checkFields(call.served, proposed, {
    level,
    write: call.verb === 'patch' ? 'patch' : 'object',
  });
  const { uid, resourceVersion } = proposed.metadata;
  checkPreconditions(kind, old, { uid, resourceVersion });
  const before = asTask(old);
  if (before.metadata.deletionTimestamp !== undefined || isTerminal(before.status.phase))
    throw conflict(kind, before.metadata.name, 'the task has terminated or is being deleted');
  const next = asTask(structuredClone(old));
  next.spec = withResources(before.spec, asTask(proposed).spec);
  const isUnit = before.spec.reservation !== undefined;
  const runtimeHandler = before.spec.runtimeClassName && storedHandler(call, old);
  const causes = isUnit
    ? []
    : resizeCauses(next.spec, { ...before.spec, ...(runtimeHandler && { runtimeHandler }) });
  if (causes.length > 0) throw invalidError(kind, before.metadata.name, causes);
  if (hasTaskResources(asTask(proposed).spec))
    call.warnings.push('spec.resources: has no effect: a resize changes only the resources of containers');
  validateObject(call.served, next);
  admit(call, next, old);
  admitResizeInQueue(call, next, before);
  bumpGeneration(kind, next, old);
  const decided = isUnit
    ? unitOfSize(next, space, current.key)
    : reserve(call, next, { before, space, key: current.key });
  trackUpdate(call, { old, next, given: proposed.metadata.managedFields });
  return { object: next, allocation: decided };
}

/**
 * Resizes a placeholder task, which only holds capacity for a Reservation. The tasks that run on that
 * capacity are not affected. Throws ApiError Conflict if the node lacks capacity for the new size.
 */
function unitOfSize(unit: Task, { allocation, node }: AllocatedSpace, key: string): Allocation {
  const held = allocation.tasks[key];
  if (!held || !node) return allocation;
  const requests = taskRequests(unit.spec);
  const next = { ...allocation, tasks: { ...allocation.tasks, [key]: { ...held, requests } } };
  const room = schedulableCapacity(node.parse<Node>().status);
  const [before, after] = [sumOf(allocation), sumOf(next)];
  const short = Object.keys(requests).find(
    (name) => after[name]! > Math.max(before[name] ?? 0, room[name] ?? 0),
  );
  if (short === undefined) return next;
  const missing = formatAmount(short, after[short]! - (room[short] ?? 0));
  throw conflict(
    names.Task,
    unit.metadata.name,
    `its node would need ${missing} more ${short} to fit the resized task`,
  );
}

/**
 * Allocates node resources for a resize, if the node has enough capacity. The amount allocated to the task is
 * the larger of its current requests and its new requests. The outcome is recorded in the task's resize
 * conditions.
 */
function reserve(
  { backend }: Call,
  next: Task,
  { before, space, key }: { before: Task; space: AllocatedSpace; key: string },
): Allocation {
  const { allocation, node } = space;
  const held = allocation.tasks[key];
  if (!held || !node) return allocation;
  const wanted = taskRequests(next.spec);
  const capacity = schedulableCapacity(node.parse<Node>().status);
  const nowMs = backend.clock.now();
  const beside = withoutTask(allocation, key) ?? allocation;
  const unit = held.unit === undefined ? undefined : unitCapacityOf(beside.tasks, held.unit);
  const problem = shortage(wanted, held, { capacity, used: sumOf(beside), unit });
  const others = (next.status.conditions ?? []).filter(({ type }) => type !== resizePending);
  if (problem) {
    next.status.conditions = withCondition(before.status.conditions, problem, nowMs);
    return allocation;
  }
  const isChange = !isDeepStrictEqual(next.spec, before.spec);
  const wasPending = others.length !== (next.status.conditions ?? []).length;
  const inProgress: NewCondition = { type: resizeInProgress, status: 'True' };
  next.status.conditions = isChange || wasPending ? withCondition(others, inProgress, nowMs) : others;
  const requests = largerAmounts(wanted, held.requests);
  return { ...allocation, tasks: { ...allocation.tasks, [key]: { ...held, requests } } };
}

function shortage(
  wanted: ResourceAmounts,
  { requests: held, lent }: TaskAllocation,
  {
    capacity,
    used,
    unit,
  }: { capacity: ResourceAmounts; used: ResourceAmounts; unit: UnitCapacity | undefined },
): NewCondition | undefined {
  const pending = { type: resizePending, status: 'True' as const };
  for (const name of ['cpu', 'memory'] as const) {
    const from = lent ? reclaimedResourceNames[name] : name;
    const [want = 0, has = 0, total = 0] = [wanted[name], held[name], capacity[from]];
    if (want <= has) continue;
    const wants = `the task requests ${name} ${formatAmount(name, want)}`;
    if (want > total && !lent)
      return {
        ...pending,
        reason: 'Infeasible',
        message: `${wants}, but its node has only ${formatAmount(name, total)}`,
      };
    const free = Math.max(0, total - (used[from] ?? 0) + (unit ? Math.max(0, freeInUnit(unit, name)) : 0));
    if (want > free)
      return {
        ...pending,
        reason: 'Deferred',
        message: `${wants}, but the node currently has only ${formatAmount(name, free)} available for this task, out of ${formatAmount(name, total)} in total`,
      };
  }
  return undefined;
}

/** This cast is safe because the object has passed schema validation. */
const asTask = (object: AnyObject): Task => object as Task;
