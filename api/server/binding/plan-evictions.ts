/**
 * Performs the evictions that a scheduler requests for preemption. A single atomic write makes these changes:
 * - It marks the victims for deletion with their grace period, and records the reason in their status.
 * - It sets `status.nominatedNodeName` on the preempting tasks.
 *
 * Disruption budgets are respected unless an eviction explicitly overrides them. The victims' resources are
 * not released here. They become free only after the node agents have stopped the victims.
 */
import { names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { withCondition } from '../../meta/conditions.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { Operation } from '../../store/store.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { storeKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import { checkPreconditions, conflict, notFound } from '../objects/object-lifecycle.ts';
import type { Guard, GuardedWrite } from '../writes/disruption-guard.ts';
import type { BindBackend, BindRequest } from './bind-transaction.ts';
import { reportEvictions } from './eviction-events.ts';

export interface EvictionRequest {
  namespace: string;
  name: string;
  /** If set, the task is evicted only if it still has this UID. */
  uid?: string;
  /** The reason for the eviction as one CamelCase word; `message` is the human-readable explanation. */
  reason: string;
  message: string;
  /** Whether to evict the task even if that violates its disruption budget. */
  overridesBudget: boolean;
}

interface Requests {
  binds: readonly BindRequest[];
  evictions: readonly EvictionRequest[];
}

interface Write {
  object: CachedObject;
  next: Task;
}

type TaskReader = (key: string) => CachedObject | undefined;

const maxAttempts = 16;

/**
 * Evicts the victims of a preemption, and sets `status.nominatedNodeName` on the preempting tasks. Throws
 * ApiError NotFound or Conflict if a task cannot be nominated, and TooManyRequests if an eviction would
 * violate a disruption budget.
 *
 * A victim that is already deleted, finished or terminating counts as evicted. A victim that is still being
 * bound to its node does not: it is about to start and use the resources that the preempting task needs. The
 * call then fails with Conflict.
 */
export async function evictAndNominate(backend: BindBackend, requests: Requests): Promise<void> {
  const disruptions = requests.evictions.map((eviction) => ({
    key: keyOf(eviction),
    overrides: eviction.overridesBudget,
  }));
  // Wait until the watch cache is up to date. Another API server may have just changed the tasks to evict, or
  // their disruption budgets.
  if (disruptions.length > 0) await backend.cache.waitUntilCurrent();
  const written = await backend.disruptions.keep(disruptions, (guard) =>
    commitWithRetries(guard, backend, requests),
  );
  const victims = written.filter(({ metadata }) => metadata.deletionTimestamp !== undefined);
  // Each eviction Event should show the scheduler that requested the preemption as its source. `written`
  // lists the preempting tasks before the victims, so use the scheduler of its first element. If the request
  // has no preempting tasks, that element is a victim.
  const component = written[0]?.spec.schedulerName ?? '';
  await reportEvictions(backend, victims, { component, type: 'Warning' });
}

/**
 * Writes a preemption to the store: nominates nodes for the preempting tasks, and evicts the victims. Retries
 * on conflicts. Returns the updated tasks, with the preempting tasks first.
 */
async function commitWithRetries(guard: Guard, backend: BindBackend, requests: Requests): Promise<Task[]> {
  const { cache, clock } = backend;
  const keys = [...requests.binds, ...requests.evictions].map(keyOf);
  let read: TaskReader = (key) => cache.kind(names.Task).get(key);
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const writes =
      attempt === 0 ? writesFromCache(requests, read, clock.now()) : writesOf(requests, read, clock.now());
    if (writes && (await commit(backend, writes, await guard()))) return writes.map(({ next }) => next);
    read = await fetched(backend, keys);
  }
  throw conflict(
    names.Task,
    requests.binds[0]?.name ?? '',
    'the preemption was not applied, because other requests kept modifying this task or the tasks to be evicted for it; please try again',
  );
}

/**
 * Computes the task updates for a preemption, reading the tasks from the watch cache. Returns undefined if a
 * task is missing or the computation throws. Either failure may be caused by a stale cache, so the caller
 * must then retry with tasks read from the store.
 */
function writesFromCache(requests: Requests, read: TaskReader, nowMs: number): Write[] | undefined {
  try {
    return requests.evictions.every((eviction) => read(keyOf(eviction)))
      ? writesOf(requests, read, nowMs)
      : undefined;
  } catch {
    return undefined;
  }
}

function writesOf({ binds, evictions }: Requests, read: TaskReader, nowMs: number): Write[] {
  const nominations = binds.map((bind): Write => {
    const object = read(keyOf(bind));
    if (!object) throw notFound(names.Task, bind.name);
    return { object, next: nominated(object.parse<Task>(), bind) };
  });
  const endings = evictions.flatMap((eviction): Write[] => {
    const object = read(keyOf(eviction));
    const next = object && evicted(object.parse<Task>(), eviction, nowMs);
    return next ? [{ object, next }] : [];
  });
  return [...nominations, ...endings];
}

async function commit(
  { writes: store }: BindBackend,
  writes: readonly Write[],
  guarded: GuardedWrite,
): Promise<boolean> {
  const key = ({ object }: Write): string => storeKey(names.Task, object.key);
  const compares = writes.map((write) => ({ key: key(write), modRevision: write.object.revision }));
  const puts = writes.map(
    (write): Operation => ({
      type: 'put',
      key: key(write),
      value: encodeObject(names.Task, write.next),
    }),
  );
  const result = await store.transact({
    compares: [...compares, ...guarded.compares],
    operations: [...puts, ...guarded.operations],
  });
  return result.succeeded;
}

async function fetched({ writes: store }: BindBackend, keys: readonly string[]): Promise<TaskReader> {
  const tasks = new Map<string, CachedObject>();
  await Promise.all(
    keys.map(async (key) => {
      const { kv } = await store.get(storeKey(names.Task, key));
      if (kv) tasks.set(key, CachedObject.fromStore(key, kv));
    }),
  );
  return (key) => tasks.get(key);
}

/** Returns the task with `status.nominatedNodeName` set to the node that it is waiting for. */
function nominated(task: Task, { name, uid, node }: BindRequest): Task {
  checkPreconditions(names.Task, task, { uid });
  const { metadata, spec, status } = task;
  if (metadata.deletionTimestamp !== undefined) throw conflict(names.Task, name, 'it is being deleted');
  if (spec.nodeName !== undefined)
    throw conflict(names.Task, name, `it is already bound to node ${spec.nodeName}`);
  if (isTerminal(status.phase))
    throw conflict(names.Task, name, `it has already terminated (${status.phase})`);
  return { ...task, status: { ...status, nominatedNodeName: node } };
}

/**
 * Evicts a task by returning a copy with `deletionTimestamp` set. Returns undefined if the task needs no
 * eviction.
 *
 * The grace period is at least one second. With a grace period of zero, the API server would remove the task
 * at once, instead of waiting for the node agent to report that the task has terminated.
 */
function evicted(
  task: Task,
  { name, uid, reason, message }: EvictionRequest,
  nowMs: number,
): Task | undefined {
  const { metadata, spec, status } = task;
  if ((uid !== undefined && uid !== metadata.uid) || isTerminal(status.phase)) return undefined;
  if (metadata.deletionTimestamp !== undefined) return undefined;
  if (spec.nodeName === undefined)
    throw conflict(names.Task, name, 'it cannot be evicted, because it is not bound to a node yet');
  const graceSeconds = Math.max(1, spec.terminationGracePeriodSeconds);
  const condition = { type: 'DisruptionTarget', status: 'True', reason, message } as const;
  return {
    ...task,
    metadata: {
      ...metadata,
      generation: (metadata.generation ?? 1) + 1,
      deletionTimestamp: timestamp(nowMs + graceSeconds * 1000),
      deletionGracePeriodSeconds: graceSeconds,
    },
    status: { ...status, reason, message, conditions: withCondition(status.conditions, condition, nowMs) },
  };
}

function keyOf({ namespace, name }: { namespace: string; name: string }): string {
  return `${namespace}/${name}`;
}
