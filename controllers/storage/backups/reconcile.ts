/**
 * The VolumeBackup controller. It reconciles one claim at a time, because the backups of a claim share a
 * repository. It reads backups and their data task from the API server, so that a stale cache cannot repeat a hook.
 */
import {
  backupFinalizer,
  fitsCondition,
  hasEnded,
  isRestorable,
  lastBackupAnnotation,
  newestFirst,
} from '../../../api/kinds/backups/backup-names.ts';
import { isOfClaim } from '../../../api/kinds/backups/claim-history.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import {
  BackupTarget,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  ResourceQuota,
  Task,
  VolumeBackup,
} from '../../../api/kinds/resources.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { keyOf, splitKey, withoutFinalizer } from '../../../api/meta/object-meta.ts';
import type { Write } from '../../../client/client.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges, isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { deletionOf, statusWrite } from '../../toolkit/writes.ts';
import { tasksThatMount } from '../volumes/claim-switch.ts';
import { requiredNode } from '../volumes/required-node.ts';
import { type BackupStatus, failed, withoutHookTask } from './backup-status.ts';
import type { ClaimFacts } from './claim-facts.ts';
import { decideBackups } from './decide.ts';
import { deletedCondition } from './deletion.ts';
import { type HookCall, type HookFailure, type OpenStream, runHook } from './hooks.ts';
import { claimKeyOf, inputOf, writerName } from './restic-tasks.ts';
import type { BackupStep } from './step.ts';
import { saveTaskSecret } from './task-secret.ts';

const byClaim = 'backup-claim';
const hookRetryMs = 2_000;

/** A hook blocks its reconcile, so the concurrency is high. One tenant's slow hooks then delay no other tenant. */
export function backupController(openStream?: OpenStream): ControllerDefinition {
  const claimOfDataTask = (task: Task): string[] => [inputOf(task, 'CLAIM') ?? []].flat();
  return controller(VolumeBackup)
    .when(() => false)
    .index(VolumeBackup, byClaim, (backup) => [claimKeyOf(backup)])
    .index(Task, byClaim, claimOfDataTask)
    .watches(VolumeBackup, (backup) => [claimKeyOf(backup)])
    .watches(Task, (task, caches) => [...claimOfDataTask(task), ...withWork(claimKeysOf(task), caches)])
    .watches(PersistentVolumeClaim, (claim, caches) => withWork([keyOf(claim)], caches))
    .watches(BackupTarget, (_target, { cache }) =>
      cache(VolumeBackup).list().filter(needsWork).map(claimKeyOf),
    )
    .reads(Node)
    .options({
      name: 'volume-backups',
      concurrency: 256,
      timeoutMs: 660_000,
      backoff: { baseMs: 20, maxMs: 10_000 },
    })
    .reconcileKey(async (key, context) => {
      const facts = await readFacts(key, context);
      await noteLastBackup(facts, context);
      return act(decideBackups(facts), openStream, context);
    });
}

function needsWork(backup: VolumeBackup): boolean {
  const { metadata, status } = backup;
  return !hasEnded(backup) || status.hookTask !== undefined || metadata.deletionTimestamp !== undefined;
}

function withWork(claimKeys: readonly string[], { cache }: Caches): string[] {
  return claimKeys.filter((key) => cache(VolumeBackup).by(byClaim, key).some(needsWork));
}

async function readFacts(key: string, context: ReconcileContext): Promise<ClaimFacts> {
  const { cache, client, clock } = context;
  const { namespace = '', name } = splitKey(key);
  const { items } = await client.list(VolumeBackup, { namespace, fieldSelector: `spec.claimName=${name}` });
  const writer = await client
    .get(Task, { namespace: systemNamespace, name: writerName(key) })
    .catch(undefinedIfNotFound);
  const claim = await client.get(PersistentVolumeClaim, { namespace, name }).catch(undefinedIfNotFound);
  const { volumeName } = claim?.spec ?? {};
  const volume = volumeName
    ? await client.get(PersistentVolume, { name: volumeName }).catch(undefinedIfNotFound)
    : undefined;
  return {
    backups: newestFirst(items).reverse(),
    otherBackups: cache(VolumeBackup)
      .list(namespace)
      .filter(({ spec }) => spec.claimName !== name),
    writer,
    readers: cache(Task)
      .by(byClaim, key)
      .filter(({ metadata }) => metadata.name !== writerName(key)),
    namespace: await client.get(Namespace, { name: namespace }).catch(undefinedIfNotFound),
    claim,
    volume: volume?.spec.claimRef?.uid === claim?.metadata.uid ? volume : undefined,
    users: (claim ? tasksThatMount(claim, cache(Task).list(namespace)) : []).sort((left, right) =>
      left.metadata.name.localeCompare(right.metadata.name),
    ),
    requiredNode: claim && requiredNode(claim, context),
    quotas: items.every(hasEnded) || writer ? [] : (await client.list(ResourceQuota, { namespace })).items,
    targets: (await client.list(BackupTarget)).items,
    nodes: cache(Node).list(),
    nowMs: clock.now(),
  };
}

/** Annotates the claim with the time of its last backup. Ignores backups of an earlier claim with the same name. */
async function noteLastBackup({ claim, backups }: ClaimFacts, { client }: ReconcileContext): Promise<void> {
  if (!claim) return;
  const { annotations = {} } = claim.metadata;
  const time = backups.findLast((one) => isRestorable(one) && isOfClaim(one, claim))?.status.startTime;
  if (annotations[lastBackupAnnotation] === time) return;
  const body = { metadata: { annotations: { [lastBackupAnnotation]: time ?? null } } };
  await ignoringChanges(() => client.patch(PersistentVolumeClaim, claim.metadata, { type: 'merge', body }));
}

async function act(
  step: BackupStep,
  openStream: OpenStream | undefined,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { hook, create, requeueAfterMs } = step;
  if (create) await saveTaskSecret(context.client, create.place);
  const failure = hook && (await runHook(hook, openStream, context));
  if (failure?.isTransient && hook?.hook === 'after') {
    context.events.record(hook.backup, { type: 'Warning', reason: 'HookFailed', message: failure.message });
    return { requeueAfterMs: hookRetryMs };
  }
  await write(hook && failure ? afterFailedHook(hook, failure, context.clock.now()) : step, context);
  return requeueAfterMs === undefined ? undefined : { requeueAfterMs };
}

function afterFailedHook({ hook, backup }: HookCall, { message }: HookFailure, nowMs: number): BackupStep {
  const rest = hook === 'after' ? withoutHookTask(backup.status) : backup.status;
  const earlier = rest.phase === 'Failed' ? conditionOf(rest.conditions, 'Ready') : undefined;
  const why = earlier
    ? { reason: earlier.reason ?? '', message: `${earlier.message}; also, ${message}` }
    : { reason: 'HookFailed', message };
  return { changes: [{ backup, status: failed(rest, why, nowMs) }] };
}

async function write(step: BackupStep, context: ReconcileContext): Promise<void> {
  const { changes = [], release = [], create, remove, skipsHooks } = step;
  const { client, clock, events } = context;
  const writes: Write[] = [
    ...changes.map(({ backup, status }) => statusWrite(VolumeBackup, backup, status)),
    ...release.map(
      (backup): Write => ({
        verb: 'update',
        resource: VolumeBackup,
        object: withoutFinalizer(backup, backupFinalizer),
      }),
    ),
    ...(create ? [{ verb: 'create', resource: Task, draft: create.task } as const] : []),
    ...(remove ? [deletionOf(remove)] : []),
  ];
  if (writes.length === 0) return;
  try {
    await client.transact(writes);
  } catch (error) {
    const [{ backup } = { backup: undefined }] = changes;
    // Treat Conflict as the node refusing the task. If the cause is a changed backup, the write below fails too.
    if (!create || !backup || !(isApiRejection(error) || hasReason(error, 'Conflict'))) throw error;
    const why = { reason: 'TaskNotStarted', message: `the data task was refused: ${messageOf(error)}` };
    return write({ changes: [{ backup, status: failed(backup.status, why, clock.now()) }] }, context);
  }
  for (const { backup, status } of changes) {
    const message = 'no running task mounts the claim, so the hooks do not run';
    if (skipsHooks) events.record(backup, { type: 'Normal', reason: 'HooksSkipped', message });
    recordResult(backup, status, context);
  }
}

function recordResult(backup: VolumeBackup, status: BackupStatus, { events }: ReconcileContext): void {
  const deletion = conditionOf(status.conditions, deletedCondition);
  const hasNewResult = status.phase !== backup.status.phase && hasEnded({ ...backup, status });
  const resultTypes = status.phase === 'Completed' ? ['Ready', fitsCondition] : ['Ready'];
  const results = hasNewResult
    ? resultTypes.flatMap((type) => conditionOf(status.conditions, type) ?? [])
    : [];
  for (const { status: holds, reason = '', message = '' } of deletion ? [deletion] : results)
    events.record(backup, { type: holds === 'True' ? 'Normal' : 'Warning', reason, message });
}
