/**
 * Decides the next step of a VolumeMove. Pure functions.
 *
 * Invariants: the claims are held exactly while the phase is Stopping. The controller tells the sender to finish
 * only when no task mounts the claims, and switches their volumes only after the sender has succeeded.
 */
import type {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Task,
  VolumeMove,
} from '../../../../api/kinds/resources.ts';
import { holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import {
  type ClaimedVolume,
  claimKeysOfMove,
  isMoveFinished,
  movingTogether,
  tasksFitCondition,
  usersOf,
  whyNotMovable,
} from '../../../../api/kinds/storage/move-rules.ts';
import { nodeOfVolume } from '../../../../api/kinds/storage/volume-names.ts';
import { taskAddress } from '../../../../api/kinds/tasks/task-address.ts';
import { isServing, isTerminal, whyNotRunning } from '../../../../api/kinds/tasks/task-phase.ts';
import { referencedNames } from '../../../../api/kinds/tasks/volume-references.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { controllerOf, keyOf } from '../../../../api/meta/object-meta.ts';
import { isFromWrongClock } from '../../../../lib/next-deadline.ts';
import { isReplaced, isReplacement } from '../claim-switch.ts';
import { awaitsStart } from '../data-task.ts';
import { finishAnnotation, type Transfer, targetName } from './transfer.ts';

export interface MoveFacts {
  nowMs: number;
  /** The claims, tasks and other moves of the move's namespace. */
  claims: readonly PersistentVolumeClaim[];
  tasks: readonly Task[];
  otherMoves: readonly VolumeMove[];
  /** The volumes on the source and target nodes, by name. */
  volumes: ReadonlyMap<string, PersistentVolume>;
  source: Node | undefined;
  target: Node | undefined;
  sender: Task | undefined;
  receiver: Task | undefined;
  /** The data tasks of other operations, such as backups. */
  otherDataTasks: readonly Task[];
}

export type MoveStep =
  | { do: 'report'; status: Partial<VolumeMove['status']> }
  | { do: 'fail'; reason: string; message: string }
  | { do: 'startReceiver'; transfer: Transfer }
  | { do: 'startSender'; transfer: Transfer; receiver: Task }
  | { do: 'readProgress'; sender: Task }
  /** Holds the claims, if the disruption budgets would allow the tasks' eviction. */
  | { do: 'hold'; volumes: readonly ClaimedVolume[]; tasks: readonly Task[] }
  | { do: 'evict'; tasks: readonly Task[] }
  | { do: 'finishCopy'; sender: Task }
  | { do: 'switch'; volumes: readonly (ClaimedVolume & { target: PersistentVolume })[] };

type Failure = Extract<MoveStep, { do: 'fail' }>;

/** How long a move waits for its data tasks to start, and for the workload to be ready on the new node. */
export const startTimeoutMs = 120_000;

export const holderName = (name: string): string => `VolumeMove/${name}`;

const fail = (reason: string, message: string): Failure => ({ do: 'fail', reason, message });
const wait = (message: string): MoveStep => ({ do: 'report', status: { message } });
const namesOf = (tasks: readonly Task[]): string => tasks.map(({ metadata }) => metadata.name).join(', ');
const isPast = (time: string | undefined, { nowMs }: MoveFacts): boolean =>
  nowMs - Date.parse(time ?? '') > startTimeoutMs;

export function decideMove(move: VolumeMove, facts: MoveFacts): MoveStep {
  const { phase, claims, targetNode, conditions } = move.status;
  if (phase === 'Starting') return decideStarting(move, facts);
  if (claims === undefined) return chooseClaims(move, facts);
  const fit = conditionOf(conditions, tasksFitCondition);
  const misfit = fit?.status === 'False' ? fail('TasksDoNotFit', fit.message ?? '') : undefined;
  if (targetNode === undefined)
    return (
      misfit ??
      (isPast(move.metadata.creationTimestamp, facts)
        ? fail('NoScheduler', 'the scheduler chose no node; check that it is running')
        : wait('waiting for the scheduler to choose a node'))
    );
  const transfer = transferOf(move, facts);
  if ('do' in transfer) return transfer;
  const failure = dataTaskFailure(move, facts);
  if (failure) return failure;
  const { sender, receiver } = facts;
  if (!receiver) return { do: 'startReceiver', transfer };
  if (!sender)
    return receiver.status.phase === 'Running' && taskAddress(receiver) !== undefined
      ? { do: 'startSender', transfer, receiver }
      : wait(`preparing node ${targetNode}`);
  if (phase === 'Pending')
    return { do: 'report', status: { phase: 'Copying', message: 'copying the files' } };
  const changed = volumeFailure(transfer, sender, facts);
  if (changed) return changed;
  if (phase === 'Stopping') return decideStopping(transfer, sender, facts);
  if (!isConditionTrue(sender.status.conditions, 'Ready')) return { do: 'readProgress', sender };
  return misfit ?? decideHold(transfer, facts);
}

function chooseClaims(move: VolumeMove, facts: MoveFacts): MoveStep {
  const first = claimedVolume(move.spec.claimName, facts);
  if ('do' in first) return first;
  const sourceNode = nodeOfVolume(first.volume) ?? '';
  const movable = facts.claims
    .map(({ metadata }) => claimedVolume(metadata.name, facts))
    .filter((one): one is ClaimedVolume => !('do' in one) && nodeOfVolume(one.volume) === sourceNode);
  const group = movingTogether(first, movable, facts.tasks).map(({ claim }) => claim);
  const keys = group.map(keyOf);
  const other = facts.otherMoves.find(
    (one) =>
      one.status.claims && !isMoveFinished(one) && claimKeysOfMove(one).some((key) => keys.includes(key)),
  );
  if (other) return fail('AlreadyMoving', `VolumeMove ${other.metadata.name} is already moving the claim`);
  const claims = group.map(({ metadata }) => metadata.name);
  return bareTaskFailure(usersOf(keys, facts.tasks)) ?? { do: 'report', status: { claims, sourceNode } };
}

function claimedVolume(name: string, { claims, volumes }: MoveFacts): ClaimedVolume | Failure {
  const claim = claims.find(({ metadata }) => metadata.name === name);
  const volume = volumes.get(claim?.spec.volumeName ?? '');
  const problem = claim ? whyNotMovable(claim, volume) : 'not found';
  return claim && volume && problem === undefined
    ? { claim, volume }
    : fail('ClaimNotMovable', `PersistentVolumeClaim "${name}" ${problem}`);
}

function bareTaskFailure(tasks: readonly Task[]): Failure | undefined {
  const bare = tasks.filter(
    (task) => task.spec.nodeName !== undefined && !task.metadata.deletionTimestamp && !controllerOf(task),
  );
  if (bare.length === 0) return undefined;
  const message = `no controller would recreate task ${namesOf(bare)}; delete it, move the volume, and create it again`;
  return fail('TaskNotReplaceable', message);
}

function transferOf(move: VolumeMove, facts: MoveFacts): Transfer | Failure {
  const { claims = [], sourceNode, targetNode } = move.status;
  const { source, target } = facts;
  const isReady = (node: Node | undefined): node is Node => isConditionTrue(node?.status.conditions, 'Ready');
  if (!isReady(source)) return fail('NodeNotReady', `the source node ${sourceNode} is not ready`);
  if (!isReady(target)) return fail('NodeNotReady', `the target node ${targetNode} is not ready`);
  const volumes: ClaimedVolume[] = [];
  for (const name of claims) {
    const one = claimedVolume(name, facts);
    if ('do' in one) return one;
    volumes.push(one);
  }
  return { move, volumes, source, target };
}

function dataTaskFailure({ status }: VolumeMove, facts: MoveFacts): Failure | undefined {
  for (const [node, task] of [
    [status.targetNode, facts.receiver],
    [status.sourceNode, facts.sender],
  ] as const) {
    const failed = (what: string): Failure => fail('CopyFailed', `the copy task on node ${node} ${what}`);
    if (!task && status.phase === 'Pending') continue;
    if (!task || task.metadata.deletionTimestamp !== undefined) return failed('was deleted');
    if (task.status.phase === 'Failed') return failed(`failed: ${errorOf(task)}`);
    if (awaitsStart(task) && isPast(task.metadata.creationTimestamp, facts))
      return failed(`did not start: ${whyNotRunning(task.status) ?? 'its agent reported nothing'}`);
  }
  return undefined;
}

function errorOf({ status }: Task): string {
  const { message = '', exitCode } = status.containerStatuses?.[0]?.state.terminated ?? {};
  const lines = message.split('\n').filter((line) => /[a-z]/.test(line) && !/progress \d+ \d+$/.test(line));
  return lines.slice(0, 3).join('; ').slice(0, 600) || (status.message ?? `exit code ${exitCode}`);
}

/** Checks that the data tasks still copy from the claims' volumes to volumes that can replace them. */
function volumeFailure({ move, volumes }: Transfer, sender: Task, facts: MoveFacts): Failure | undefined {
  const copied = referencedNames(sender.spec, 'PersistentVolume');
  for (const [index, one] of volumes.entries()) {
    const claim = `PersistentVolumeClaim "${one.claim.metadata.name}"`;
    const target = facts.volumes.get(targetName(move, one));
    if (copied[index] !== one.volume.metadata.name)
      return fail('ClaimChanged', `${claim} got another volume during the move`);
    if (!target || !isReplacement(target) || target.metadata.deletionTimestamp !== undefined)
      return fail('CopyFailed', `the new volume of ${claim} was deleted`);
    if (bytesOf(one.volume) > bytesOf(target))
      return fail('ClaimChanged', `${claim} was expanded during the move; move it again`);
  }
  return undefined;
}

const boundUsers = (move: VolumeMove, { tasks }: MoveFacts): Task[] =>
  usersOf(claimKeysOfMove(move), tasks).filter(({ spec }) => spec.nodeName !== undefined);

function decideHold({ move, volumes }: Transfer, facts: MoveFacts): MoveStep {
  const holder = volumes.map(({ claim }) => holderOf(claim)).find((one) => one !== undefined);
  if (holder !== undefined) return wait(`waiting for ${holder}, which holds the claim`);
  const sources = volumes.map(({ volume }) => volume.metadata.name);
  const isBusy = facts.otherDataTasks.some(
    ({ spec, status }) =>
      !isTerminal(status.phase) &&
      referencedNames(spec, 'PersistentVolume').some((name) => sources.includes(name)),
  );
  if (isBusy) return wait('waiting for another operation on the volume, such as a backup, to finish');
  const tasks = boundUsers(move, facts).filter(({ metadata }) => !metadata.deletionTimestamp);
  return bareTaskFailure(tasks) ?? { do: 'hold', volumes, tasks };
}

function decideStopping({ move, volumes }: Transfer, sender: Task, facts: MoveFacts): MoveStep {
  if (volumes.some(({ claim }) => holderOf(claim) !== holderName(move.metadata.name)))
    return fail('ClaimChanged', 'an administrator ended the hold on the claim');
  const users = boundUsers(move, facts);
  const running = users.filter(({ metadata }) => !metadata.deletionTimestamp);
  if (running.length > 0) return bareTaskFailure(running) ?? { do: 'evict', tasks: running };
  if (users.length > 0) return wait(`waiting for task ${namesOf(users)} to terminate`);
  if (sender.metadata.annotations?.[finishAnnotation] === undefined) return { do: 'finishCopy', sender };
  if (sender.status.phase !== 'Succeeded') return wait('copying the remaining changes');
  const targetOf = (one: ClaimedVolume): PersistentVolume => facts.volumes.get(targetName(move, one))!;
  return { do: 'switch', volumes: volumes.map((one) => ({ ...one, target: targetOf(one) })) };
}

function decideStarting(move: VolumeMove, facts: MoveFacts): MoveStep {
  const { stoppedTasks = 0, stopTime = '', switchTime, downtimeMilliseconds, targetNode } = move.status;
  const isDown = stoppedTasks > 0 && downtimeMilliseconds === undefined;
  if (isDown && boundUsers(move, facts).filter(isServing).length >= stoppedTasks) {
    const downtime = Math.max(0, Math.round(facts.nowMs - Date.parse(stopTime)));
    return { do: 'report', status: { downtimeMilliseconds: downtime } };
  }
  const claims = facts.claims.filter((claim) => claimKeysOfMove(move).includes(keyOf(claim)));
  const old = [...facts.volumes.values()].filter((volume) =>
    claims.some((claim) => isReplaced(volume, claim)),
  );
  const isDeleting = old.some(({ spec }) => spec.persistentVolumeReclaimPolicy === 'Delete');
  // After the clock was set back, the wait would grow by the size of the jump, and a drain would wait with it.
  const hasWaited = isPast(switchTime, facts) || isFromWrongClock(Date.parse(switchTime ?? ''), facts.nowMs);
  if ((isDown || isDeleting) && !hasWaited)
    return wait(
      isDown ? `waiting for the tasks to be ready on node ${targetNode}` : 'deleting the old volume',
    );
  const fateOf = ({ spec }: PersistentVolume): string =>
    spec.persistentVolumeReclaimPolicy === 'Delete' ? 'has not been deleted yet' : 'is retained';
  const message = [
    `moved to node ${targetNode}`,
    ...(isDown ? ['its tasks are not ready yet'] : []),
    ...(downtimeMilliseconds === undefined ? [] : [`downtime ${(downtimeMilliseconds / 1000).toFixed(1)}s`]),
    ...old.map((volume) => `the old volume ${volume.metadata.name} ${fateOf(volume)}`),
  ].join('; ');
  return { do: 'report', status: { phase: 'Succeeded', message } };
}
