/**
 * The VolumeRestore controller. A restore needs no finalizer: the garbage collector deletes its staging claim, and
 * this controller releases every claim that is held by a restore that is no longer active.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  Task,
  VolumeBackup,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import { canEncrypt, encryptsVolumes } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { claimKeysOf } from '../../../../api/kinds/tasks/task-references.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { isConditionTrue, withCondition } from '../../../../api/meta/conditions.ts';
import { type KubeObject, keyOf, splitKey, timestamp } from '../../../../api/meta/object-meta.ts';
import type { Write } from '../../../../client/client.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { deletionOf, statusWrite } from '../../../toolkit/writes.ts';
import { holdClaim, releaseClaim, switchClaims, tasksThatMount } from '../../volumes/claim-switch.ts';
import { fillTaskOf } from '../../volumes/populate/fill.ts';
import { holdingRestore, nodesOfClaims } from './claim-nodes.ts';
import {
  decideRestore,
  holderFor,
  holderPrefix,
  isActive,
  type RestoreFacts,
  type RestoreState,
  type RestoreStep,
  stagingName,
} from './decide.ts';
import { restoreNode } from './placement.ts';

/** How soon a restore looks for a node again. No watched event reports that disk space has become free. */
const noNodeRetryMs = 10_000;

/** Concurrency is 1, so that each restore sees which node was chosen for the other claims of the same task. */
export const restoreController = controller(VolumeRestore)
  .watches(PersistentVolumeClaim, (claim, caches) => [
    ...holdingRestore(claim),
    ...activeBeside(claim, caches),
  ])
  .watches(Task, activeBeside, ({ object }) => claimKeysOf(object).length > 0)
  .watches(VolumeBackup, activeBeside)
  .reads(PersistentVolume)
  .reads(StorageClass)
  .reads(Node)
  .options({ name: 'volume-restores', concurrency: 1, backoff: { baseMs: 20, maxMs: 10_000 } })
  .reconcileKey(reconcileRestore);

function activeBeside({ metadata }: KubeObject, { cache }: Caches): string[] {
  return cache(VolumeRestore).list(metadata.namespace).filter(isActive).map(keyOf);
}

async function reconcileRestore(key: string, context: ReconcileContext): Promise<Result | undefined> {
  const restore = await context.client.get(VolumeRestore, splitKey(key)).catch(undefinedIfNotFound);
  const active = restore && isActive(restore) ? restore : undefined;
  await cleanUp(key, active, context);
  if (!active) return undefined;
  const step = decideRestore(active, await readFacts(active, context));
  try {
    await act(step, active, context);
  } catch (error) {
    if (step.do !== 'stage' || !isApiRejection(error)) throw error;
    const message = `the staging claim, which holds the second copy, was refused: ${messageOf(error)}`;
    await act(
      { do: 'report', state: { phase: 'Failed', reason: 'RestoreFailed', message } },
      active,
      context,
    );
  }
  return step.state.reason === 'NoNode' ? { requeueAfterMs: noNodeRetryMs } : undefined;
}

/** Frees the claims that an ended restore, or an earlier restore of the same name, still holds. */
async function cleanUp(
  key: string,
  active: VolumeRestore | undefined,
  context: ReconcileContext,
): Promise<void> {
  const { cache, client } = context;
  const { namespace, name } = splitKey(key);
  const needed = active ? [active.spec.claimName, stagingName(active)] : [];
  for (const claim of cache(PersistentVolumeClaim).list(namespace)) {
    const { ownerReferences = [], resourceVersion } = claim.metadata;
    if (holdingRestore(claim)[0] !== key || needed.includes(claim.metadata.name)) continue;
    const isStaging = ownerReferences.some(({ uid }) => claim.metadata.name === `restore-${uid}`);
    await ignoringChanges(() =>
      isStaging
        ? client.delete(PersistentVolumeClaim, claim.metadata, { preconditions: { resourceVersion } })
        : releaseClaim(client, claim, `${holderPrefix}${name}`),
    );
  }
}

async function readFacts(restore: VolumeRestore, context: ReconcileContext): Promise<RestoreFacts> {
  const { cache, client } = context;
  const { namespace } = restore.metadata;
  const { items: claims } = await client.list(PersistentVolumeClaim, { namespace });
  const named = (name: string) => claims.find(({ metadata }) => metadata.name === name);
  const [claim, staging] = [named(restore.spec.claimName), named(stagingName(restore))];
  const tasks = cache(Task).list(namespace);
  // The staging claim names its volume only once that is filled.
  const unfilled = staging && cache(PersistentVolume).get(`pvc-${staging.metadata.uid}`);
  const storageClass = cache(StorageClass).get(claim?.spec.storageClassName ?? '');
  return {
    backup: await client
      .get(VolumeBackup, { namespace, name: restore.spec.backupName })
      .catch(undefinedIfNotFound),
    claim,
    volume: await volumeOf(claim, context),
    staging,
    stagedVolume: await volumeOf(staging, context),
    fillTask: unfilled && fillTaskOf(unfilled, context),
    storageClass,
    users: claim ? tasksThatMount(claim, tasks) : [],
    isReady: (node) => isConditionTrue(cache(Node).get(node)?.status.conditions, 'Ready'),
    chooseNode: (one) =>
      restoreNode(one, {
        nodes: cache(Node)
          .list()
          .filter(({ status }) => !encryptsVolumes(storageClass) || canEncrypt(status)),
        volumes: cache(PersistentVolume).list(),
        tasks,
        claimNodes: nodesOfClaims(claims, context),
      }),
  };
}

/** Returns the claim's volume if its claimRef names the claim. A tenant can write any name into spec.volumeName. */
async function volumeOf(
  claim: PersistentVolumeClaim | undefined,
  { client }: ReconcileContext,
): Promise<PersistentVolume | undefined> {
  const { volumeName: name } = claim?.spec ?? {};
  const volume = name ? await client.get(PersistentVolume, { name }).catch(undefinedIfNotFound) : undefined;
  return volume?.spec.claimRef?.uid === claim?.metadata.uid ? volume : undefined;
}

async function act(step: RestoreStep, restore: VolumeRestore, context: ReconcileContext): Promise<void> {
  const { client, clock, events } = context;
  const status = statusOf(restore, step.state, clock.now());
  const writes: Write[] = isDeepStrictEqual(status, restore.status)
    ? []
    : [statusWrite(VolumeRestore, restore, status)];
  const holder = holderFor(restore);
  if (step.do === 'charge') {
    const { claim, capacity: allocatedResources } = step;
    writes.push(statusWrite(PersistentVolumeClaim, claim, { ...claim.status, allocatedResources }));
  }
  if (step.do === 'hold') await holdClaim(client, step.claim, holder);
  if (step.do === 'stop')
    for (const task of step.tasks) await ignoringChanges(() => client.transact([deletionOf(task)]));
  if (step.do === 'stage')
    writes.push({ verb: 'create', resource: PersistentVolumeClaim, draft: step.staging });
  if (step.do === 'switch') {
    const also = [...writes, deletionOf(step.staging, PersistentVolumeClaim)];
    await switchClaims(client, [step.change], { holder, also });
  } else if (writes.length > 0) await client.transact(writes);
  if (writes.length === 0) return;
  const { phase, reason, message } = step.state;
  const isWarning = phase === 'Failed' || ['NoNode', 'NodeUnreachable', 'CopyWaiting'].includes(reason);
  events.record(restore, { type: isWarning ? 'Warning' : 'Normal', reason, message });
}

function statusOf(
  { status }: VolumeRestore,
  { phase, ...why }: RestoreState,
  nowMs: number,
): VolumeRestore['status'] {
  const complete = { type: 'Complete', status: phase === 'Completed' ? 'True' : 'False', ...why } as const;
  const end = phase === 'Completed' || phase === 'Failed' ? { completionTime: timestamp(nowMs) } : {};
  return { ...status, ...end, phase, conditions: withCondition(status.conditions, complete, nowMs) };
}
