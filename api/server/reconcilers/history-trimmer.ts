/**
 * Trims the stored previous versions of objects (writes/versions.ts). Three limits apply: the number of
 * versions per object, the total size, and the number of jobs and workflows that finished and were deleted. If
 * a total is too large, the oldest versions are deleted from the namespaces that use the most.
 */
import { Loop } from '../../../lib/loop.ts';
import type { KeyValue, Revision } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { beyondFairShare, fairShare } from '../objects/fair-share.ts';
import { namespaceOfVersion, versionPrefix, versionsPrefix } from '../objects/keys.ts';
import { type ScanOptions, scanPrefix } from '../objects/scan-prefix.ts';
import { deletedRunPrefix, runKinds } from '../writes/versions.ts';

export interface HistoryLimits {
  perObject: number;
  bytes: number;
}

const defaultLimits: HistoryLimits = { perObject: 50, bytes: 256 << 20 };
const intervalMs = 3_600_000;
/**
 * Old object versions are normally trimmed once an hour, but an hour of heavy writes could fill the store.
 * Trimming therefore starts early once this many bytes of versions have been added.
 */
const earlyAfterBytes = 128 << 20;
const maxDeletedRuns = 10_000;
const earlyAfterRuns = 2_000;
/** The number of deletes per transaction. etcd allows 128 operations by default. */
const removedAtOnce = 100;

type Backing = Pick<Backend, 'store' | 'clock' | 'logger'>;

export class HistoryTrimmer {
  readonly #loop: Loop;
  readonly #runsLoop: Loop;
  #addedBytes = 0;
  #deletedRuns = 0;

  constructor({ store, clock, logger }: Backing) {
    const loop = (name: string, step: () => Promise<void>): Loop =>
      new Loop({ name, intervalMs, clock, logger, step });
    this.#loop = loop('old-versions', () => removeOldVersions(store, defaultLimits));
    this.#runsLoop = loop('old-runs', () => removeOldRuns(store, maxDeletedRuns));
  }

  start(): void {
    this.#loop.start();
    this.#runsLoop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#runsLoop.stop()]);
  }

  noteVersion(key: string, bytes: number): void {
    if (deletedRunPrefix(key) !== undefined && ++this.#deletedRuns % earlyAfterRuns === 0)
      this.#runsLoop.wake();
    this.#addedBytes += bytes;
    if (this.#addedBytes < earlyAfterBytes) return;
    this.#addedBytes = 0;
    this.#loop.wake();
  }
}

/** Deletes the histories of jobs and workflows that finished and were deleted, until at most `maxRuns` remain. */
export async function removeOldRuns(store: Backing['store'], maxRuns: number): Promise<void> {
  const runs: { namespace: string; revision: Revision; keys: string[] }[] = [];
  for (const kind of runKinds)
    for await (const versions of objectsOf(store, versionsPrefix(kind), { keysOnly: true }))
      for (const [at, { key, modRevision }] of versions.entries()) {
        const prefix = deletedRunPrefix(key);
        if (prefix === undefined) continue;
        // Remove the version that records the deletion last, so that the next pass can finish an interrupted removal.
        let first = at;
        while (versions[first - 1]?.key.startsWith(prefix)) first--;
        const keys = versions.slice(first, at + 1).map(keyOf);
        runs.push({ namespace: namespaceOfVersion(key), revision: modRevision, keys });
      }
  runs.sort((left, right) => right.revision - left.revision);
  await remove(
    store,
    beyondFairShare(runs, maxRuns).flatMap(({ keys }) => keys),
  );
}

interface RetainedVersion {
  revision: Revision;
  bytes: number;
}

export async function removeOldVersions(
  store: Backing['store'],
  { perObject, bytes }: HistoryLimits,
): Promise<void> {
  const byNamespace = new Map<string, RetainedVersion[]>();
  for await (const versions of objectsOf(store)) {
    versions.sort((left, right) => right.modRevision - left.modRevision);
    await remove(store, versions.slice(perObject).map(keyOf));
    const namespace = namespaceOfVersion(versions[0]!.key);
    const kept = byNamespace.get(namespace) ?? [];
    byNamespace.set(namespace, kept);
    for (const { modRevision, key, value } of versions.slice(0, perObject))
      kept.push({ revision: modRevision, bytes: key.length + value.length });
  }
  const sizes = [...byNamespace.values()].map((kept) => kept.reduce((sum, each) => sum + each.bytes, 0));
  const share = fairShare(sizes, bytes);
  if (share === Number.POSITIVE_INFINITY) return;
  const oldest = new Map([...byNamespace].map(([namespace, kept]) => [namespace, oldestWithin(kept, share)]));
  for await (const versions of objectsOf(store)) {
    const from = oldest.get(namespaceOfVersion(versions[0]!.key)) ?? 0;
    await remove(store, versions.filter(({ modRevision }) => modRevision < from).map(keyOf));
  }
}

/**
 * Returns the oldest store revision to retain, so that the retained object versions fit in `mostBytes`.
 * Returns undefined if all versions already fit.
 */
function oldestWithin(kept: RetainedVersion[], mostBytes: number): Revision | undefined {
  let bytes = 0;
  for (const { revision, bytes: more } of kept.sort((left, right) => right.revision - left.revision)) {
    bytes += more;
    if (bytes > mostBytes) return revision + 1;
  }
  return undefined;
}

/** Yields the past versions of objects from the store, as one array per object. */
async function* objectsOf(
  store: Backing['store'],
  prefix: string = versionPrefix,
  options: ScanOptions = {},
): AsyncGenerator<KeyValue[]> {
  let versions: KeyValue[] = [];
  for await (const version of scanPrefix(store, prefix, options)) {
    if (versions[0] && objectOf(versions[0]) !== objectOf(version)) {
      yield versions;
      versions = [];
    }
    versions.push(version);
  }
  if (versions.length > 0) yield versions;
}

const keyOf = ({ key }: KeyValue): string => key;
const objectOf = ({ key }: KeyValue): string => key.slice(0, key.lastIndexOf('/'));

async function remove(store: Backing['store'], keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += removedAtOnce) {
    const operations = keys.slice(at, at + removedAtOnce).map((key) => ({ type: 'delete', key }) as const);
    await store.transact({ compares: [], operations });
  }
}
