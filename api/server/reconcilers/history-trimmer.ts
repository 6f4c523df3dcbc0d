/**
 * Trims the stored previous versions of objects (writes/versions.ts). Two limits apply: the number of
 * versions per object, and the total size. If the total is too large, the oldest versions are deleted from
 * the namespaces that use the most space.
 */
import { Loop } from '../../../lib/loop.ts';
import type { KeyValue, Revision } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { fairShare } from '../objects/fair-share.ts';
import { namespaceOfVersion, versionPrefix } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';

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
/** The number of deletes per transaction. etcd allows 128 operations by default. */
const removedAtOnce = 100;

type Backing = Pick<Backend, 'store' | 'clock' | 'logger'>;

export class HistoryTrimmer {
  readonly #loop: Loop;
  #addedBytes = 0;

  constructor({ store, clock, logger }: Backing) {
    const step = (): Promise<void> => removeOldVersions(store, defaultLimits);
    this.#loop = new Loop({ name: 'old-versions', intervalMs, clock, logger, step });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  noteVersion(bytes: number): void {
    this.#addedBytes += bytes;
    if (this.#addedBytes < earlyAfterBytes) return;
    this.#addedBytes = 0;
    this.#loop.wake();
  }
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
    await remove(store, versions.slice(perObject));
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
    await remove(
      store,
      versions.filter(({ modRevision }) => modRevision < from),
    );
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
async function* objectsOf(store: Backing['store']): AsyncGenerator<KeyValue[]> {
  let versions: KeyValue[] = [];
  for await (const version of scanPrefix(store, versionPrefix)) {
    if (versions[0] && objectOf(versions[0]) !== objectOf(version)) {
      yield versions;
      versions = [];
    }
    versions.push(version);
  }
  if (versions.length > 0) yield versions;
}

const objectOf = ({ key }: KeyValue): string => key.slice(0, key.lastIndexOf('/'));

async function remove(store: Backing['store'], versions: readonly KeyValue[]): Promise<void> {
  for (let at = 0; at < versions.length; at += removedAtOnce) {
    const operations = versions
      .slice(at, at + removedAtOnce)
      .map(({ key }) => ({ type: 'delete', key }) as const);
    await store.transact({ compares: [], operations });
  }
}
