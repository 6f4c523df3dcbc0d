/**
 * Maintains the history of objects, meaning their previous versions (writes/versions.ts), during a restore. A new
 * cluster gets the history from the backup. The original cluster still has it, and records the restore's own changes.
 *
 * Versions are written oldest first, so that the newest ones are retained if an object exceeds the limit on
 * stored versions.
 */
import type { BackupEntry } from '../../meta/backup-file.ts';
import type { Store } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { kindId, parseStoreKey, versionPrefix } from '../objects/keys.ts';
import { type Author, historyRetentionSeconds, readVersion, versionOperation } from '../writes/versions.ts';
import type { RestorePlan } from './restore-plan.ts';

const bytesAtOnce = 512 * 1024;
const putsAtOnce = 100;

export const isVersion = ({ key }: BackupEntry): boolean => key.startsWith(versionPrefix);

/**
 * Returns the history records of the plan's changes, so that `gantry history` shows them and `gantry undo` reverts
 * them. Call this while the cache has the state from before the restore.
 */
export function versionsOfChanges(
  { kinds, cache }: Pick<Backend, 'kinds' | 'cache'>,
  plan: RestorePlan,
  author: Author,
): BackupEntry[] {
  const stored = new Map(
    [...kinds.all()].filter(({ kind }) => !kind.viewOf).map(({ kind }) => [kindId(kind), kind]),
  );
  return [...plan.writes.values()].flatMap(({ key, kindId: id, object, isRemoval }) => {
    const [kind, parsed] = [stored.get(id), parseStoreKey(key)];
    if (!kind || parsed.type !== 'object') return [];
    const change = { current: cache.kind(kind).get(parsed.key), next: isRemoval ? undefined : object };
    const operation = versionOperation(kind, change, author);
    return operation ? [{ key: operation.key, value: operation.value }] : [];
  });
}

export async function putVersions(store: Store, versions: readonly BackupEntry[]): Promise<void> {
  if (versions.length === 0) return;
  const leaseId = await store.grantLease(historyRetentionSeconds);
  for (const batch of batchesOf(versions)) {
    const operations = batch.map((entry) => ({ type: 'put', ...entry, leaseId }) as const);
    await store.transact({ compares: [], operations });
  }
}

/**
 * Splits the object versions from a backup into batches, oldest first. Each batch is written in one
 * transaction and gets one store revision. Two versions of the same object must go in different batches,
 * because their store revisions determine their order.
 */
function* batchesOf(versions: readonly BackupEntry[]): Generator<BackupEntry[]> {
  const byObject = Map.groupBy(versions, (version) => version.key.slice(0, version.key.lastIndexOf('/')));
  const histories = [...byObject.values()].map(inOrder);
  const longest = histories.reduce((most, { length }) => Math.max(most, length), 0);
  for (let left = longest; left > 0; left--) {
    let [batch, bytes]: [BackupEntry[], number] = [[], 0];
    for (const past of histories) {
      const version = past[past.length - left];
      if (!version) continue;
      if (batch.length === putsAtOnce || bytes + version.value.length > bytesAtOnce) {
        yield batch;
        [batch, bytes] = [[], 0];
      }
      batch.push(version);
      bytes += version.value.length;
    }
    yield batch;
  }
}

/**
 * Sorts an object's versions chronologically. Timestamps have one-second resolution, so they can tie. Each
 * version records the store revision that it replaced, and that revision breaks ties.
 */
function inOrder(versions: readonly BackupEntry[]): BackupEntry[] {
  const timed = versions.map((entry) => ({
    entry,
    time: readVersion({ ...entry, modRevision: 0 }).time,
    change: Number(entry.key.slice(entry.key.lastIndexOf('-') + 1)),
  }));
  timed.sort((left, right) => left.time.localeCompare(right.time) || left.change - right.change);
  return timed.map(({ entry }) => entry);
}
