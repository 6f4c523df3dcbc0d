/**
 * The VolumeMove controller. It uses its caches only to trigger reconciles and to find what to clean up. It decides
 * on live reads, because a stale claim or task could make it switch volumes too early.
 *
 * A move needs no finalizer. Its holds, tasks, Secret and new volumes refer to the move, and the controller removes
 * them once the move has ended or no longer exists.
 */

import { systemNamespace } from '../../../../api/kinds/names.ts';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Secret,
  StorageClass,
  Task,
  VolumeMove,
} from '../../../../api/kinds/resources.ts';
import { holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import { claimKeysOfMove, isMoveFinished } from '../../../../api/kinds/storage/move-rules.ts';
import { claimKeysOf } from '../../../../api/kinds/tasks/task-references.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { type KubeObject, keyOf, splitKey } from '../../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { isReplacement, releaseClaim } from '../claim-switch.ts';
import { actOnMove } from './act.ts';
import { decideMove, holderName, type MoveFacts } from './decide.ts';
import { isNamedFor, moveAnnotation, transferName } from './transfer.ts';

const moveIndex = 'volume-move';
/** How often an active move reads its progress, retries evictions and checks its timeouts. */
const recheckMs = 1000;

function moveOf({ metadata }: KubeObject): string[] {
  return [metadata.annotations?.[moveAnnotation] ?? []].flat();
}

function holdingMove(claim: PersistentVolumeClaim): string[] {
  const [kind, name] = holderOf(claim)?.split('/') ?? [];
  return kind === VolumeMove.kind ? [`${claim.metadata.namespace}/${name}`] : [];
}

function movesOfTask(task: Task, { cache }: Caches): string[] {
  if (task.metadata.namespace === systemNamespace && moveOf(task).length > 0) return moveOf(task);
  const keys = claimKeysOf(task);
  if (keys.length === 0) return [];
  return cache(VolumeMove)
    .list(task.metadata.namespace)
    .filter((move) => !isMoveFinished(move) && claimKeysOfMove(move).some((key) => keys.includes(key)))
    .map(keyOf);
}

export const volumeMoveController = controller(VolumeMove)
  .index(PersistentVolume, moveIndex, moveOf)
  .index(PersistentVolumeClaim, moveIndex, holdingMove)
  .watches(Task, movesOfTask)
  .watches(PersistentVolumeClaim, holdingMove)
  .watches(PersistentVolume, (volume) => (isReplacement(volume) ? moveOf(volume) : []))
  .watches(Secret, (secret) => (secret.metadata.namespace === systemNamespace ? moveOf(secret) : []))
  .reads(Node)
  .reads(StorageClass)
  // Retry a failed reconcile soon, because the workload's tasks may be stopped for the move.
  .options({ name: 'volume-moves', concurrency: 8, backoff: { baseMs: 5, maxMs: 5000 } })
  .reconcileKey(reconcileMove);

async function reconcileMove(key: string, context: ReconcileContext): Promise<Result | undefined> {
  const { client } = context;
  const stored = await client.get(VolumeMove, splitKey(key)).catch(undefinedIfNotFound);
  const move = stored?.metadata.deletionTimestamp === undefined ? stored : undefined;
  await cleanUp(key, move, context);
  if (!move || isMoveFinished(move)) return undefined;
  const step = decideMove(move, await observe(move, context));
  await ignoringChanges(() => actOnMove(move, step, context));
  return { requeueAfterMs: recheckMs };
}

async function observe(move: VolumeMove, { client, cache, clock }: ReconcileContext): Promise<MoveFacts> {
  const { namespace, uid } = move.metadata;
  const { sourceNode, targetNode } = move.status;
  const dataTask = (part: 'sender' | 'receiver'): Promise<Task | undefined> =>
    client
      .get(Task, { namespace: systemNamespace, name: transferName(move, part) })
      .catch(undefinedIfNotFound);
  const volumeLists = sourceNode === undefined ? [] : [...new Set([sourceNode, targetNode ?? sourceNode])];
  const [claims, tasks, moves, sender, receiver, ...volumes] = await Promise.all([
    client.list(PersistentVolumeClaim, { namespace }),
    client.list(Task, { namespace }),
    client.list(VolumeMove, { namespace }),
    dataTask('sender'),
    dataTask('receiver'),
    ...(sourceNode === undefined ? [client.list(PersistentVolume)] : []),
    ...volumeLists.map((node) => client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` })),
  ]);
  return {
    nowMs: clock.now(),
    claims: claims.items,
    tasks: tasks.items,
    otherMoves: moves.items.filter(({ metadata }) => metadata.uid !== uid),
    volumes: new Map(volumes.flatMap(({ items }) => items.map((one) => [one.metadata.name, one] as const))),
    source: cache(Node).get(sourceNode ?? ''),
    target: cache(Node).get(targetNode ?? ''),
    sender,
    receiver,
    otherDataTasks: cache(Task)
      .list(systemNamespace)
      .filter((task) => moveOf(task).length === 0),
  };
}

/** Removes the holds and objects that were created for a move with this key, unless `move` still needs them. */
async function cleanUp(key: string, move: VolumeMove | undefined, context: ReconcileContext): Promise<void> {
  const { client, cache } = context;
  const phase = move?.status.phase;
  if (phase !== 'Stopping')
    for (const claim of cache(PersistentVolumeClaim).by(moveIndex, key))
      await ignoringChanges(() => releaseClaim(client, claim, holderName(splitKey(key).name)));
  const copying = phase === 'Pending' || phase === 'Copying' || phase === 'Stopping' ? move : undefined;
  const isLeftOver = (object: KubeObject): boolean =>
    moveOf(object)[0] === key && !(copying && isNamedFor(copying, object));
  const tasks = cache(Task).list(systemNamespace).filter(isLeftOver);
  const secrets = cache(Secret).list(systemNamespace).filter(isLeftOver);
  // Delete the new volumes only after the receiver task, which writes to them, is gone.
  const volumes =
    tasks.length > 0
      ? []
      : cache(PersistentVolume).by(moveIndex, key).filter(isReplacement).filter(isLeftOver);
  for (const [resource, objects] of [
    [Task, tasks],
    [Secret, secrets],
    [PersistentVolume, volumes],
  ] as const)
    for (const { metadata } of objects) {
      // The precondition protects a volume that has been switched to its claim since it was cached.
      const preconditions = { resourceVersion: metadata.resourceVersion };
      if (metadata.deletionTimestamp === undefined)
        await ignoringChanges(() => client.delete<KubeObject>(resource, metadata, { preconditions }));
    }
}
