/**
 * Restores a backup into the store of a running cluster:
 *
 * 1. This server creates the `restoring` key in the store. While the key exists, every API server responds
 * with 503 and freezes its cache.
 * 2. This server writes the differences between the backup and the store, and repeats until none remain.
 * 3. This server deletes the key. Every API server reloads the store and ends its watches with 410 Gone.
 *
 * Invariants: clients see the state either before or after the restore, never a partial state. Resource
 * versions only increase, so watches and preconditions from before the restore become invalid.
 *
 * If this process dies, the `restoring` key expires with its lease, and the restore can be run again.
 *
 * A backup from another cluster is restored by different rules than one from this cluster. The UID of the
 * kube-system Namespace tells the two cases apart. That Namespace is therefore written last, so that a second
 * attempt follows the same rules as the interrupted one.
 */

import { nextTurn } from '../../../lib/in-turns.ts';
import { Loop } from '../../../lib/loop.ts';
import { poll } from '../../../lib/poll.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Backup } from '../../meta/backup-file.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { KeyValue, ListResult, Revision, Store } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { kindId, registryPrefix, restoringKey } from '../objects/keys.ts';
import { isDoneDeleting, markDeleted } from '../objects/object-lifecycle.ts';
import { createInitialObjects } from '../reconcilers/bootstrap.ts';
import { decideRestore } from './decide-restore.ts';
import { keepRevocations } from './keep-revocations.ts';
import { clusterKey, isTransient, RegistryState } from './registry-state.ts';
import type { MarkForDeletion } from './reset-state.ts';
import type { RestorePlan, Step } from './restore-plan.ts';
import { isVersion, putVersions, versionsOfChanges } from './restore-versions.ts';
import { markIfUndispatched } from './undispatched-jobs.ts';

/** The limits of one restore transaction. By default, etcd allows 128 operations and 1.5 MiB. */
const stepsAtOnce = 100;
const bytesAtOnce = 1024 * 1024;
const listPage = 5000;
/**
 * The TTL of the restore lock. API servers respond with 503 while the lock exists. If the server that
 * performs the restore dies, they keep doing so until this TTL expires.
 */
const leaseSeconds = 30;
/** How often a restore checks whether this server's watch cache has seen the restore start or end. */
const pollMs = 20;
/**
 * A restore repeatedly compares the store with the backup and writes the differences. This is the maximum
 * number of these rounds. More than one round may be needed, because requests that were already in flight may
 * still write to the store.
 */
const maxRounds = 20;

type RestoreBackend = Pick<Backend, 'store' | 'cache' | 'clock' | 'kinds' | 'logger' | 'serviceRanges'>;

/** Returns all store entries that belong in a backup, read at a single revision. */
export async function storedNow(
  store: Store,
): Promise<{ revision: Revision; entries: AsyncGenerator<KeyValue> }> {
  const first = await store.list(registryPrefix, { limit: listPage });
  return { revision: first.revision, entries: entriesFrom(store, first) };
}

async function* entriesFrom(store: Store, first: ListResult): AsyncGenerator<KeyValue> {
  const { revision } = first;
  for (let page = first; ;) {
    for (const kv of page.items) if (!isTransient(kv)) yield kv;
    const last = page.items.at(-1);
    if (!page.more || !last) return;
    page = await store.list(registryPrefix, { limit: listPage, revision, after: last.key });
  }
}

/** Plans a restore of the backup, or of one of its namespaces, given the current contents of the store. */
export async function planRestore(
  parts: RestoreBackend,
  { entries }: Backup,
  namespace?: string,
): Promise<RestorePlan> {
  const current: KeyValue[] = [];
  for await (const kv of (await storedNow(parts.store)).entries) current.push(kv);
  // In a large cluster, each step takes seconds. The heartbeat and the restore's lease are renewed in between.
  const now = new RegistryState(current);
  await nextTurn();
  const savedEntries = entries
    .filter((entry) => !isVersion(entry))
    .map((entry) => markIfUndispatched({ ...entry, modRevision: 0 }));
  const saved = new RegistryState(keepRevocations(savedEntries, now));
  await nextTurn();
  const kinds = new Map<string, AnyKind>();
  for (const { kind } of parts.kinds.all()) if (!kind.viewOf) kinds.set(kindId(kind), kind);
  const nowMs = parts.clock.now();
  return decideRestore(saved, now, {
    end: deletionMarker(kinds, nowMs),
    hasKind: (id) => kinds.has(id),
    serviceRanges: parts.serviceRanges,
    nowMs,
    namespace,
  });
}

/**
 * Restores the backup. Requests that were already in flight can still change the store, so the restore
 * repeats in passes until nothing is left to write. Returns the plan of the first pass, as a summary of
 * what the restore changed. Throws ApiError Conflict if another restore is in progress, or if writes remain.
 */
export async function restore(
  backend: Backend,
  backup: Backup,
  { user, namespace }: { user: string; namespace: string | undefined },
): Promise<RestorePlan> {
  const closing = await acquireRestoreLock(backend);
  try {
    const { kv: known } = await backend.store.get(clusterKey);
    const first = await planRestore(backend, backup, namespace);
    const changes = versionsOfChanges(backend, first, {
      user,
      manager: 'gantry-restore',
      nowMs: backend.clock.now(),
    });
    for (let [round, steps] = [0, first.steps()]; steps.length > 0; round++) {
      if (round === maxRounds)
        throw new ApiError(
          'Conflict',
          `the restore is incomplete, because ${steps[0]!.key} keeps changing; run it again`,
        );
      // The other writes wait for a later pass, whose plan confirms that all data is protected.
      const protections = steps.filter(({ isProtection }) => isProtection);
      for (const batch of batchesOf(protections.length > 0 ? protections : steps))
        await write(backend.store, batch);
      steps = (await planRestore(backend, backup, namespace)).steps();
    }
    const { kv: restored } = await backend.store.get(clusterKey);
    // If the restore changed the UID of kube-system, the backup came from a different cluster.
    const isNewCluster = uidOf(known) !== uidOf(restored);
    await putVersions(backend.store, isNewCluster ? backup.entries.filter(isVersion) : changes);
    return first;
  } finally {
    await closing.open();
    await createInitialObjects(backend);
  }
}

function uidOf(kv: KeyValue | undefined): string | undefined {
  return kv && (JSON.parse(kv.value.toString()) as AnyObject).metadata.uid;
}

/**
 * Closes the API to clients for the duration of a restore, by taking a cluster-wide lock. While the lock is
 * held, every API server rejects reads and writes. The returned `open` function reopens the API by releasing
 * the lock.
 */
async function acquireRestoreLock({
  store,
  cache,
  clock,
  logger,
}: RestoreBackend): Promise<{ open(): Promise<void> }> {
  const leaseId = await store.grantLease(leaseSeconds);
  const { succeeded } = await store.transact({
    compares: [{ key: restoringKey, modRevision: 0 }],
    operations: [{ type: 'put', key: restoringKey, value: Buffer.from('{}'), leaseId }],
  });
  if (!succeeded) throw new ApiError('Conflict', 'another restore is already in progress');
  const keeping = new Loop({
    name: 'restore-lease',
    step: async () => {
      await store.keepLeaseAlive(leaseId);
    },
    intervalMs: (leaseSeconds * 1000) / 5,
    clock,
    logger,
  }).start();
  const waitForRestoring = (isClosed: boolean): Promise<unknown> =>
    poll(() => cache.isRestoring === isClosed, { clock, intervalMs: pollMs });
  await waitForRestoring(true);
  return {
    async open() {
      await keeping.stop();
      await store.revokeLease(leaseId);
      await waitForRestoring(false);
    },
  };
}

/**
 * Performs a batch of the restore's writes. A write is skipped if its key has changed since the writes were
 * planned. The restore then plans again, and recomputes the skipped write.
 */
async function write(store: Store, steps: readonly Step[]): Promise<void> {
  const { succeeded } = await store.transact({
    compares: steps.map(({ key, modRevision }) => ({ key, modRevision })),
    operations: steps.map(({ key, value }) =>
      value ? { type: 'put', key, value } : { type: 'delete', key },
    ),
  });
  if (!succeeded && steps.length > 1) for (const step of steps) await write(store, [step]);
}

function* batchesOf(steps: readonly Step[]): Generator<Step[]> {
  const isLast = ({ key }: Step): boolean => key === clusterKey;
  let [batch, bytes]: [Step[], number] = [[], 0];
  for (const step of [...steps.filter((one) => !isLast(one)), ...steps.filter(isLast)]) {
    const size = step.key.length * 2 + (step.value?.length ?? 0);
    if (batch.length === stepsAtOnce || (batch.length > 0 && bytes + size > bytesAtOnce) || isLast(step)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(step);
    bytes += size;
  }
  yield batch;
}

/** Returns a function that marks an object for deletion in the same way as a delete request. */
function deletionMarker(kinds: ReadonlyMap<string, AnyKind>, nowMs: number): MarkForDeletion {
  return ({ kindId: id, object }) => {
    const kind = kinds.get(id);
    if (!kind) return undefined;
    const ending = object.metadata.deletionTimestamp ? object : markDeleted(kind, object, {}, nowMs);
    return isDoneDeleting(ending) ? undefined : ending;
  };
}
