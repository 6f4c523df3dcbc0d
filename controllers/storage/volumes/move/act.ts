/** Carries out one step of a VolumeMove. The controller may be killed after any write. */

import { isDeepStrictEqual } from 'node:util';
import { PersistentVolume, Secret, StorageClass, Task, VolumeMove } from '../../../../api/kinds/resources.ts';
import {
  canEncrypt,
  cannotEncryptMessage,
  isEncryptedVolume,
} from '../../../../api/kinds/storage/encrypted-volume.ts';
import { dynamicHostPorts } from '../../../../api/kinds/tasks/task-request.ts';
import { ApiError, hasReason } from '../../../../api/meta/api-error.ts';
import { withCondition } from '../../../../api/meta/conditions.ts';
import { microTimestamp } from '../../../../api/meta/object-meta.ts';
import { formatRoundedBytes } from '../../../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { createIfMissing } from '../../../../client/create-if-missing.ts';
import { evictTask } from '../../../../client/evict-task.ts';
import { objectPath } from '../../../../client/resource-path.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { selfSigned } from '../../../networking/ingress/proxy/self-signed.ts';
import { isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../../toolkit/writes.ts';
import { holdWrite, switchClaims } from '../claim-switch.ts';
import { holderName, type MoveStep } from './decide.ts';
import { peerName } from './scripts.ts';
import {
  finishAnnotation,
  keySecret,
  receiverTask,
  senderTask,
  type Transfer,
  targetVolume,
} from './transfer.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'random' | 'events' | 'cache'>;
type StatusChange = Partial<VolumeMove['status']>;
type Step<Name> = Extract<MoveStep, { do: Name }>;

const progressTimeoutMs = 2000;

export async function actOnMove(move: VolumeMove, step: MoveStep, context: Context): Promise<void> {
  const { client, clock } = context;
  switch (step.do) {
    case 'report':
      return report(move, step.status, context);
    case 'fail':
      return fail(move, step, context);
    case 'startReceiver':
      return starting(move, () => startReceiver(step.transfer, context), context);
    case 'startSender':
      return starting(
        move,
        () => createIfMissing(client, Task, senderTask(step.transfer, step.receiver)),
        context,
      );
    case 'readProgress':
      return report(move, await progressOf(step.sender, context), context);
    case 'hold':
      return hold(move, step, context);
    case 'evict':
      return evict(move, step.tasks, context);
    case 'finishCopy': {
      const body = { metadata: { annotations: { [finishAnnotation]: 'true' } } };
      await client.patch(Task, step.sender.metadata, { type: 'merge', body });
      return;
    }
    case 'switch': {
      const switches = step.volumes.map(({ claim, volume, target }) => ({ claim, from: volume, to: target }));
      const also = [
        statusWrite(VolumeMove, move, {
          ...move.status,
          phase: 'Starting',
          switchTime: microTimestamp(clock.now()),
        }),
      ];
      return switchClaims(client, switches, { holder: holderName(move.metadata.name), also });
    }
  }
}

async function report(move: VolumeMove, change: StatusChange, context: Context): Promise<void> {
  if (change.phase === 'Succeeded') return end(move, { reason: 'Moved', ...change }, context);
  const status = { ...move.status, ...change };
  if (!isDeepStrictEqual(status, move.status))
    await context.client.updateStatus(VolumeMove, { ...move, status });
}

function fail(
  move: VolumeMove,
  { reason, message }: { reason: string; message: string },
  context: Context,
): Promise<void> {
  return end(move, { phase: 'Failed', reason, message }, context);
}

async function end(
  move: VolumeMove,
  { reason, ...change }: StatusChange & { reason: string },
  { client, clock, events }: Context,
): Promise<void> {
  const { message = '' } = change;
  const isFailed = change.phase === 'Failed';
  const condition = { type: isFailed ? 'Failed' : 'Complete', status: 'True', reason, message } as const;
  const conditions = withCondition(move.status.conditions, condition, clock.now());
  await client.updateStatus(VolumeMove, { ...move, status: { ...move.status, ...change, conditions } });
  const type = isFailed ? 'Warning' : 'Normal';
  events.record(move, { type, reason, message });
  const { namespace = '' } = move.metadata;
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim' };
  for (const name of move.status.claims ?? [move.spec.claimName])
    events.record(
      { ...claim, metadata: { namespace, name } },
      { type, reason: isFailed ? 'MoveFailed' : reason, message },
    );
}

/** Fails the move if the API server refuses an object, for example because it does not fit on its node. */
async function starting(move: VolumeMove, start: () => Promise<void>, context: Context): Promise<void> {
  try {
    await start();
  } catch (error) {
    const isRefusal = isApiRejection(error) || hasReason(error, 'Conflict');
    if (!isRefusal) throw error;
    await fail(move, { reason: 'CannotStart', message: messageOf(error) }, context);
  }
}

async function startReceiver(transfer: Transfer, { client, clock, random, cache }: Context): Promise<void> {
  const { move, volumes, target } = transfer;
  if (target.status.volumeDirectory === undefined)
    throw new ApiError('Conflict', `node ${target.metadata.name} has no directory for persistent volumes`);
  for (const one of volumes) {
    const storageClass = cache(StorageClass).get(one.claim.spec.storageClassName ?? '');
    const volume = targetVolume(transfer, one, storageClass);
    if (isEncryptedVolume(volume) && !canEncrypt(target.status))
      throw new ApiError('Conflict', cannotEncryptMessage(target.metadata.name));
    await createIfMissing(client, PersistentVolume, volume);
  }
  await createIfMissing(client, Secret, keySecret(move, await selfSigned(clock.now(), peerName)));
  const port = dynamicHostPorts.first + Math.floor(random.next() * dynamicHostPorts.count);
  await createIfMissing(client, Task, receiverTask(transfer, port));
}

/** Reads the sender's progress from its log. Progress is only for display, so errors are ignored. */
async function progressOf({ metadata }: Task, { client }: Context): Promise<StatusChange> {
  let log = '';
  try {
    const path = `${objectPath(Task, metadata, 'log')}?tailLines=5`;
    for await (const chunk of client.stream(path, AbortSignal.timeout(progressTimeoutMs))) log += chunk;
  } catch {
    return {};
  }
  const last = [...log.matchAll(/^progress (\d{1,15}) (\d{1,15})$/gm)].at(-1);
  if (!last) return {};
  const totalBytes = Number(last[2]);
  const copiedBytes = Math.min(Number(last[1]), totalBytes);
  const message =
    copiedBytes < totalBytes
      ? `copied ${formatRoundedBytes(copiedBytes)} of ${formatRoundedBytes(totalBytes)}`
      : `verifying ${formatRoundedBytes(totalBytes)} and copying recent changes`;
  return { totalBytes, copiedBytes, message };
}

async function hold(move: VolumeMove, { volumes, tasks }: Step<'hold'>, context: Context): Promise<void> {
  const { client, clock } = context;
  const refusal = await evictAll(move, tasks, { ...context, dryRun: true });
  if (refusal !== undefined) return report(move, { message: `waiting: ${refusal}` }, context);
  const stopTime = microTimestamp(clock.now());
  await client.transact([
    ...volumes.map(({ claim }) => holdWrite(claim, holderName(move.metadata.name))),
    statusWrite(VolumeMove, move, {
      ...move.status,
      phase: 'Stopping',
      message: 'stopping the tasks',
      stopTime,
      stoppedTasks: tasks.length,
    }),
  ]);
}

async function evict(move: VolumeMove, tasks: readonly Task[], context: Context): Promise<void> {
  // Evict one task per step. If a budget refuses, the number of remaining tasks shows whether any was evicted before.
  const refusal = await evictAll(move, tasks.slice(0, 1), context);
  if (refusal === undefined) return;
  if (tasks.length >= (move.status.stoppedTasks ?? 0))
    return report(move, { phase: 'Copying', message: `waiting: ${refusal}` }, context);
  const message = `all tasks that use the claim must stop together, but ${refusal}`;
  await fail(move, { reason: 'DisruptionBudget', message }, context);
}

/** Returns why a disruption budget refused an eviction, or undefined if none did. */
async function evictAll(
  { status }: VolumeMove,
  tasks: readonly Task[],
  { client, dryRun = false }: Pick<Context, 'client'> & { dryRun?: boolean },
): Promise<string | undefined> {
  const reason = `its volume moves to node ${status.targetNode}`;
  for (const task of tasks) {
    const { name, uid } = task.metadata;
    try {
      await evictTask(client, task, { reason, dryRun, stopsFirst: true, preconditions: { uid } });
    } catch (error) {
      if (!hasReason(error, 'TooManyRequests')) throw error;
      return `task ${name} cannot be evicted: ${error.message}`;
    }
  }
  return undefined;
}
