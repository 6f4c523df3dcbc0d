/**
 * The handlers for the calls that Mesos framework schedulers send to the master. A handler runs after the
 * HTTP response has been sent. The scheduler's `Session` decides which handlers may run concurrently.
 */
import { Task } from '../../api/kinds/resources.ts';
import { type ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import type { Filters, Operation, SchedulerCall, TaskInfo, TaskState } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { acceptOffers } from '../launching/accepted-offers.ts';
import type { Launcher } from '../launching/launcher.ts';
import { type Launch, launchesOf, tasksOf } from '../launching/launches.ts';
import { RemainingResources } from '../launching/remaining-resources.ts';
import { convertedBy } from '../reservations/conversions.ts';
import type { Reservations } from '../reservations/reservations.ts';
import { usesReserved } from '../reservations/stored-reservation.ts';
import { LaunchError } from '../tasks/launch.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { sendToExecutor, shutDownExecutor } from './executor-calls.ts';
import { Executors } from './executors.ts';
import type { Frameworks } from './frameworks.ts';
import type { InverseOffers } from './inverse-offers.ts';
import type { Offers } from './offers.ts';
import type { OperationUpdates } from './operation-updates.ts';
import { reconcile } from './reconciliation.ts';
import type { Session } from './session.ts';
import { hasEnded, masterStatus, reportsOf } from './task-reports.ts';
import type { Updates } from './updates.ts';

export interface CallContext {
  cluster: ClusterCache;
  client: Client;
  clock: Clock;
  offers: Offers;
  inverseOffers: InverseOffers;
  launcher: Launcher;
  updates: Updates;
  operations: OperationUpdates;
  frameworks: Frameworks;
  reservations: Reservations;
  logger: Logger;
}

type Handler = (context: CallContext, session: Session, call: SchedulerCall) => Promise<void> | void;

export const handlers: Readonly<Record<string, Handler>> = {
  ACCEPT: accept,
  DECLINE: ({ offers }, session, { decline }) => {
    for (const { value } of decline?.offer_ids ?? []) {
      const offered = offers.take(value, session.id);
      if (offered) offers.giveBack(offered, refusedSeconds(decline));
    }
  },
  ACCEPT_INVERSE_OFFERS: ({ inverseOffers }, session, { accept_inverse_offers: answer }) =>
    inverseOffers.answer(session, answer?.inverse_offer_ids ?? [], {
      status: 'ACCEPT',
      seconds: refusedSeconds(answer),
    }),
  DECLINE_INVERSE_OFFERS: ({ inverseOffers }, session, { decline_inverse_offers: answer }) =>
    inverseOffers.answer(session, answer?.inverse_offer_ids ?? [], {
      status: 'DECLINE',
      seconds: refusedSeconds(answer),
    }),
  REVIVE: ({ offers }, { id }, { revive }) => offers.revive(id, revive?.roles),
  SUPPRESS: ({ offers }, { id }, { suppress }) => offers.suppress(id, suppress?.roles),
  ACKNOWLEDGE: ({ updates }, session, { acknowledge }) =>
    updates.acknowledge(session, acknowledge?.task_id.value ?? '', acknowledge?.uuid ?? ''),
  RECONCILE: (context, session, call) =>
    reconcile(session, call.reconcile?.tasks ?? [], reconciling(context)),
  ACKNOWLEDGE_OPERATION_STATUS: ({ operations }, { id }, { acknowledge_operation_status: call }) =>
    operations.acknowledge(id, call?.operation_id.value ?? '', call?.uuid ?? ''),
  RECONCILE_OPERATIONS: ({ operations }, { id }, { reconcile_operations: call }) =>
    operations.reconcile(id, call?.operations ?? []),
  KILL: kill,
  SHUTDOWN: shutDownExecutor,
  MESSAGE: sendToExecutor,
  TEARDOWN: ({ frameworks }, session) => {
    session.stream.end();
    return frameworks.remove(session.framework);
  },
};

/**
 * The types of scheduler calls that must wait until all earlier calls have finished. Calls of these types
 * refer to tasks or operations, which an earlier call may still be creating.
 */
export const orderedCallTypes: ReadonlySet<string> = new Set([
  'KILL',
  'MESSAGE',
  'RECONCILE',
  'RECONCILE_OPERATIONS',
  'SHUTDOWN',
  'TEARDOWN',
]);

/**
 * How long declined resources are withheld from a framework if its scheduler does not set `refuse_seconds`.
 */
const defaultRefuseSeconds = 5;
const longestRefuseSeconds = 365 * 24 * 3600;

function refusedSeconds(answer: { filters?: Filters } | undefined): number {
  const seconds = answer?.filters?.refuse_seconds ?? defaultRefuseSeconds;
  return seconds >= 0 ? Math.min(seconds, longestRefuseSeconds) : defaultRefuseSeconds;
}

async function accept(
  context: CallContext,
  session: Session,
  { accept: call }: SchedulerCall,
): Promise<void> {
  const { cluster, offers, launcher } = context;
  const { offer_ids = [], operations = [] } = call ?? {};
  const { offered, problem } = acceptOffers(offers, session, offer_ids);
  const [first] = offered;
  const node = first && cluster.nodes.cache.get(first.node);
  const isUseless = problem ?? (node ? undefined : 'the agent has been removed');
  if (isUseless !== undefined || !first || !node) {
    const why = { state: dropped(session), reason: 'REASON_INVALID_OFFERS' };
    const message = `Task launched with invalid offers: ${isUseless}`;
    sendTaskUpdates(context, session, { infos: operations.flatMap(tasksOf), ...why, message });
    const validate = () => `Operation attempted with invalid offers: ${isUseless}`;
    reportOperations(context, session, operations, { validate });
    for (const room of offered) offers.giveBack(room, 0);
    return;
  }
  const { launches, refused, reserved } = launchesOf(operations, {
    framework: session.framework,
    node,
    role: first.role,
    remaining: new RemainingResources(offered),
    executors: new Executors(cluster.executorsOf(session.framework), (name) =>
      cluster.isNameTaken(session.framework, name),
    ),
    isTaken: (taskId) => isTaken(context, session, taskId),
  });
  for (const { infos, error } of refused) {
    const { message } = error;
    if (error instanceof LaunchError)
      sendTaskUpdates(context, session, { infos, state: 'TASK_ERROR', reason: error.reason, message });
    else
      context.logger.warn({ framework: session.framework.metadata.name }, `dropped an operation: ${message}`);
  }
  const failure = await changeReserved(context, node.metadata.name, reserved);
  const validate = (operation: Operation) =>
    refused.find((one) => one.operation === operation)?.error.message;
  reportOperations(context, session, operations, { validate, failure, agent: node.metadata.name });
  const lost = failure === undefined ? [] : launches.filter(({ draft }) => usesReserved(draft));
  for (const { infos } of lost)
    sendTaskUpdates(context, session, {
      infos,
      state: dropped(session),
      reason: 'REASON_INVALID_OFFERS',
      message: failure ?? '',
    });
  await launcher.launch(launches.filter((launch) => !lost.includes(launch)));
  for (const room of offered) offers.giveBack(room, refusedSeconds(call));
}

interface Outcome {
  /**
   * Returns the validation error for an operation, or undefined if the operation is valid. Invalid operations
   * are never attempted.
   */
  validate: (operation: Operation) => string | undefined;
  /** Set to the error message if the Mesos operations passed validation but could not be applied. */
  failure?: string | undefined;
  agent?: string;
}

/**
 * Reports the outcome of Mesos offer operations, such as RESERVE, to the framework. Only operations that have
 * an ID are reported. Task launches are skipped, because task status updates report their outcome.
 */
function reportOperations(
  context: CallContext,
  { id }: Session,
  operations: readonly Operation[],
  { validate, failure, agent = '' }: Outcome,
): void {
  for (const operation of operations) {
    const { id: operation_id, launch, launch_group } = operation;
    if (!operation_id || launch || launch_group) continue;
    const message = validate(operation);
    const tried = { operation_id, agent_id: { value: agent } };
    if (message !== undefined)
      context.operations.add(id, { operation_id, state: 'OPERATION_ERROR', message });
    else if (failure !== undefined)
      context.operations.add(id, { ...tried, state: 'OPERATION_FAILED', message: failure });
    else
      context.operations.add(id, {
        ...tried,
        state: 'OPERATION_FINISHED',
        converted_resources: convertedBy(operation),
      });
  }
}

/**
 * Reserves or releases resources on a Mesos agent. Returns the error message on failure, or undefined on
 * success.
 */
async function changeReserved(
  { reservations, logger }: CallContext,
  agent: string,
  change: ResourceAmounts,
): Promise<string | undefined> {
  if (Object.values(change).every((amount) => amount === 0)) return undefined;
  try {
    await reservations.change(agent, change);
    return undefined;
  } catch (error) {
    logger.warn({ err: error, agent }, 'failed to update the dynamic reservations of a Mesos agent');
    return messageOf(error);
  }
}

/** Returns whether a task ID is in use. An ID can be reused once its task has terminated. */
function isTaken({ cluster, launcher }: CallContext, { id }: Session, taskId: string): boolean {
  const task = cluster.task(id, taskId);
  if (!task) return launcher.isOpen(id, taskId);
  return !reportsOf(task).some((status) => status.task_id.value === taskId && hasEnded(status));
}

/**
 * Sends a status update that tells the framework's scheduler that its launch was rejected, so that no task
 * was created.
 */
export function reportRejectedLaunch(
  context: Pick<CallContext, 'clock'>,
  session: Session,
  launch: Launch,
  error: ApiError,
): void {
  const { infos } = launch;
  const isDuplicate = error.reason === 'AlreadyExists';
  const message = isDuplicate ? `Task has duplicate ID: ${infos[0]?.task_id.value}` : error.message;
  const why =
    error.reason === 'Timeout'
      ? ({ state: dropped(session), reason: 'REASON_MASTER_DISCONNECTED' } as const)
      : error.reason === 'Conflict'
        ? // A Conflict error means that the task would exceed its queue's limit.
          ({ state: dropped(session), reason: 'REASON_INVALID_OFFERS' } as const)
        : ({ state: 'TASK_ERROR', reason: 'REASON_TASK_INVALID' } as const);
  sendTaskUpdates(context, session, { infos, ...why, message });
}

interface TaskUpdate {
  infos: readonly TaskInfo[];
  state: TaskState;
  reason: string;
  message: string;
}

function sendTaskUpdates(
  { clock }: Pick<CallContext, 'clock'>,
  session: Session,
  { infos, ...what }: TaskUpdate,
): void {
  for (const info of infos) {
    const status = masterStatus(info, { ...what, nowMs: clock.now() });
    session.send({ type: 'UPDATE', update: { status } });
  }
}

function dropped(session: Session): TaskState {
  return session.can('PARTITION_AWARE') ? 'TASK_DROPPED' : 'TASK_LOST';
}

function reconciling(context: CallContext) {
  const { cluster, clock, launcher, updates } = context;
  return {
    cluster,
    clock,
    isLaunching: launcher.isOpen.bind(launcher),
    endOf: updates.latestUnacknowledged.bind(updates),
  };
}

/**
 * Handles the Mesos KILL call. If the task is unknown or has already terminated, there is nothing to kill.
 * The master then sends the framework a status update for the task, as it does for a RECONCILE call.
 */
async function kill(context: CallContext, session: Session, { kill: call }: SchedulerCall): Promise<void> {
  if (!call) return;
  const task = context.cluster.task(session.id, call.task_id.value);
  const hasNothingToEnd = !task || reportsOf(task).every(hasEnded);
  if (hasNothingToEnd) return reconcile(session, [call], reconciling(context));
  const { namespace, name, uid } = task.metadata;
  const grace = call.kill_policy?.grace_period?.nanoseconds;
  const gracePeriodSeconds = grace === undefined ? {} : { gracePeriodSeconds: Math.ceil(grace / 1e9) };
  await context.client
    .delete(Task, { namespace, name }, { ...gracePeriodSeconds, preconditions: { uid } })
    .catch(undefinedIf('NotFound', 'Conflict'));
}
