/**
 * The steps of one node: Selected → Draining → Updating → Rebooting → Checking. Pure functions.
 *
 * Invariant: a command's task is created in one transaction with the status entry that names it, and only a retry
 * removes that name before the step is over. So no command runs twice unless the operator asks for it.
 */

import type { ActiveNode } from '../../../api/kinds/maintenance/node-maintenance.ts';
import { selectedNodes } from '../../../api/kinds/maintenance/round.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { simulatedLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { type Node, type NodeMaintenance, Task } from '../../../api/kinds/resources.ts';
import { isServing, isTerminal, whyNotRunning } from '../../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { keyOf, timestamp } from '../../../api/meta/object-meta.ts';
import type { Write } from '../../../client/client.ts';
import { durationMs } from '../../../lib/duration.ts';
import { someNames } from '../../../lib/name-list.ts';
import { deletionOf } from '../../toolkit/writes.ts';
import { cordon, disownCordon, isCordonedBy, uncordon } from './cordons.ts';
import { type CommandStep, rebootNotRequired, stepLabel, stepTask } from './host-tasks.ts';

export interface NodeState {
  node: Node;
  /** The tasks of this maintenance. */
  own: readonly Task[];
  /** The unfinished tasks of PerNode jobs, which stay on the node. */
  daemons: readonly Task[];
  /** The other unfinished tasks, which must leave. */
  workload: readonly Task[];
}

export interface StepInput extends NodeState {
  maintenance: NodeMaintenance;
  /** Whether no more updates may start. */
  isPaused: boolean;
  quorumProblem: string | undefined;
  nowMs: number;
}

export interface StepResult {
  /** `released` means that the node leaves the maintenance without an update. */
  next: ActiveNode | 'updated' | 'released';
  writes?: Write[];
  /** The tasks that must leave the node. */
  evict?: readonly Task[];
}

const timeoutReasons = {
  drain: 'DrainTimeout',
  update: 'UpdateTimeout',
  reboot: 'NodeNotReturned',
  check: 'CheckTimeout',
} as const;
const failureReasons = { update: 'UpdateFailed', reboot: 'RebootFailed', check: 'CheckFailed' } as const;
const steps = { Selected: begin, Draining: drain, Updating: update, Rebooting: reboot, Checking: check };
/** Keeps the writes for one node well below the limit of a transaction. */
const maxDeletions = 10;

export const hasStartedUpdate = ({ step }: ActiveNode): boolean => step !== 'Selected' && step !== 'Draining';

export function advanceNode(entry: ActiveNode, input: StepInput): StepResult {
  if (!hasStartedUpdate(entry) && (input.isPaused || !isSelected(input)))
    return { next: 'released', writes: uncordonWrites(entry, input) };
  return steps[entry.step](entry, input);
}

/** Restarts a failed step. Its command is not repeated if it is still running, or succeeded after the timeout. */
export function retryNode(entry: ActiveNode, input: StepInput): StepResult {
  // Release the node, so that the scheduler evaluates the drain again. Its tasks or spec.drain may have changed.
  if (!hasStartedUpdate(entry)) return { next: 'released', writes: uncordonWrites(entry, input) };
  if (!isSelected(input)) return { next: 'released', writes: disownCordon(input.node, input.maintenance) };
  const phase = taskOf(entry, input)?.status.phase ?? 'Failed';
  const repeats =
    entry.step === 'Rebooting' ? isTerminal(phase) && !hasRebooted(entry, input) : phase === 'Failed';
  const { task = '', bootID = '' } = entry;
  return withCordon(
    { ...enter(entry, entry.step, input), ...(repeats || !task ? {} : { task, bootID }) },
    input,
  );
}

export function failed(entry: ActiveNode, failure: string, message: string): StepResult {
  return { next: { ...entry, failure, message } };
}

function begin(entry: ActiveNode, input: StepInput): StepResult {
  if (input.quorumProblem !== undefined) return { next: 'released' };
  const { next, writes = [] } = withCordon({ ...entry, ...enter(entry, 'Draining', input) }, input);
  return {
    next,
    writes: [...writes, ...deletions(input.own.filter(({ status }) => isTerminal(status.phase)))],
  };
}

function drain(entry: ActiveNode, input: StepInput): StepResult {
  return untilSafe(entry, input) ?? update(enter(entry, 'Updating', input), input);
}

function update(entry: ActiveNode, input: StepInput): StepResult {
  const done = { next: enter(entry, 'Rebooting', input) };
  if (entry.task !== undefined) return untilSucceeded(entry, input, 'update') ?? done;
  return hasCommand('update', input) ? (untilSafe(entry, input) ?? start(entry, input, 'update')) : done;
}

function reboot(entry: ActiveNode, input: StepInput): StepResult {
  const done = { next: enter(entry, 'Checking', input) };
  if (entry.task === undefined)
    return hasCommand('reboot', input) ? (untilSafe(entry, input) ?? start(entry, input, 'reboot')) : done;
  const task = taskOf(entry, input);
  const { exitCode = 0, reason, message } = task?.status.containerStatuses?.[0]?.state.terminated ?? {};
  if (hasRebooted(entry, input) ? isReady(input) : message === rebootNotRequired) return done;
  // A reboot usually kills the reboot command with a signal, so an exit code of 128 or more is not a failure.
  if (task && !hasRebooted(entry, input) && reason === 'Error' && exitCode < 128)
    return commandFailed(entry, task, 'reboot');
  const state = isReady(input)
    ? `the node has not rebooted (see task ${systemNamespace}/${entry.task})`
    : 'the node has not returned from its reboot';
  return wait({ ...entry, message: state }, input, 'reboot');
}

function check(entry: ActiveNode, input: StepInput): StepResult {
  const unready = input.daemons.find(
    (task) => task.metadata.namespace === systemNamespace && !isServing(task),
  );
  if (!isReady(input)) return wait({ ...entry, message: 'the node is not ready' }, input, 'check');
  if (unready) return wait({ ...entry, message: `task ${keyOf(unready)} is not ready` }, input, 'check');
  if (entry.task === undefined && hasCommand('check', input)) return start(entry, input, 'check');
  const waiting = entry.task === undefined ? undefined : untilSucceeded(entry, input, 'check');
  // Keep the task of the update step until the next round, so that its log stays available.
  const obsolete = input.own.filter(
    ({ metadata, status }) => metadata.labels?.[stepLabel] !== 'update' || status.phase === 'Failed',
  );
  return waiting ?? { next: 'updated', writes: [...uncordonWrites(entry, input), ...deletions(obsolete)] };
}

/** Returns undefined once the node may be disrupted. Until then, returns a result that waits, evicts or fails. */
function untilSafe(entry: ActiveNode, input: StepInput): StepResult | undefined {
  const { node, workload, quorumProblem } = input;
  if (!node.spec.unschedulable)
    return failed(entry, 'Uncordoned', 'the node was uncordoned during its maintenance');
  if (workload.length > 0) {
    const message =
      entry.evictionProblem ?? `waiting for task ${someNames(workload.map(keyOf).sort(), 1)} to leave`;
    return { ...wait({ ...entry, message }, input, 'drain'), evict: workload };
  }
  const message = isReady(input) ? quorumProblem : 'the node is not ready';
  return message === undefined ? undefined : wait({ ...entry, message }, input, 'drain');
}

/** Returns undefined once the step's task has succeeded. */
function untilSucceeded(entry: ActiveNode, input: StepInput, step: CommandStep): StepResult | undefined {
  const task = taskOf(entry, input);
  const name = `task ${systemNamespace}/${entry.task}`;
  if (!task)
    return failed(
      entry,
      'TaskDeleted',
      `${name} was deleted, so the result of the ${step} command is unknown`,
    );
  if (task.status.phase === 'Succeeded') return undefined;
  if (task.status.phase === 'Failed') return commandFailed(entry, task, step);
  const why = whyNotRunning(task.status);
  return wait({ ...entry, message: `${name} has not finished${why ? `: ${why}` : ''}` }, input, step);
}

function commandFailed(entry: ActiveNode, { metadata, status }: Task, step: CommandStep): StepResult {
  const ended = status.containerStatuses?.[0]?.state.terminated;
  const lastLine = (ended?.message ?? status.message)?.trim().split('\n').at(-1)?.slice(0, 200);
  const how = `${ended ? `exited with code ${ended.exitCode}` : 'failed'}${lastLine ? `: ${lastLine}` : ''}`;
  return failed(
    entry,
    failureReasons[step],
    `the ${step} command ${how} (see 'gantry logs -n ${systemNamespace} ${metadata.name}')`,
  );
}

function wait(
  entry: ActiveNode,
  { maintenance, nowMs }: StepInput,
  step: keyof typeof timeoutReasons,
): StepResult {
  const { timeout } = maintenance.spec[step] ?? maintenance.spec.drain;
  if (nowMs < Date.parse(entry.stepTime) + durationMs(timeout)!) return { next: entry };
  return failed(entry, timeoutReasons[step], `spec.${step}.timeout (${timeout}) expired: ${entry.message}`);
}

function start(entry: ActiveNode, input: StepInput, step: CommandStep): StepResult {
  const draft = stepTask(input.maintenance, input.node, step);
  return {
    next: { ...enter(entry, entry.step, input), task: draft.metadata.name, bootID: bootIdOf(input) },
    writes: [{ verb: 'create', resource: Task, draft }],
  };
}

function enter(
  { name, startTime, cordoned }: ActiveNode,
  step: ActiveNode['step'],
  { nowMs }: StepInput,
): ActiveNode {
  return { name, step, startTime, stepTime: timestamp(nowMs), ...(cordoned ? { cordoned } : {}) };
}

function withCordon(entry: ActiveNode, { node, maintenance }: StepInput): StepResult {
  if (node.spec.unschedulable) return { next: entry };
  return { next: { ...entry, cordoned: true }, writes: [cordon(node, maintenance)] };
}

function uncordonWrites({ cordoned }: ActiveNode, { node, maintenance }: StepInput): Write[] {
  return cordoned && isCordonedBy(node, maintenance) ? [uncordon(node)] : [];
}

function hasCommand(step: CommandStep, { maintenance: { spec }, node }: StepInput): boolean {
  if (node.metadata.labels?.[simulatedLabel] !== undefined) return false;
  return step === 'reboot' ? spec.reboot.policy !== 'Never' : spec[step]?.command !== undefined;
}

const deletions = (tasks: readonly Task[]): Write[] =>
  tasks.slice(0, maxDeletions).map((task) => deletionOf(task));
const taskOf = ({ task }: ActiveNode, { own }: StepInput): Task | undefined =>
  own.find(({ metadata }) => metadata.name === task);
const bootIdOf = ({ node }: StepInput): string => node.status.nodeInfo?.bootID ?? '';
const hasRebooted = ({ bootID = '' }: ActiveNode, input: StepInput): boolean => bootID !== bootIdOf(input);
const isReady = ({ node }: StepInput): boolean => isConditionTrue(node.status.conditions, 'Ready');
const isSelected = ({ maintenance, node }: StepInput): boolean =>
  selectedNodes(maintenance.spec, [node]).length > 0;
