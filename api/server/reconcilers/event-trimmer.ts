/**
 * Limits the number of Events about deleted objects. Every API server holds all Events in memory, and short
 * jobs leave far more of them in an hour than the cluster has objects.
 *
 * Invariant: an Event about an object that exists stays until it expires.
 */
import { forEachInTurns } from '../../../lib/in-turns.ts';
import { Loop } from '../../../lib/loop.ts';
import type { Event } from '../../kinds/history/event.ts';
import { names } from '../../kinds/names.ts';
import { type AnyObject, uidOf } from '../../meta/object-meta.ts';
import type { Backend } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { beyondFairShare } from '../objects/fair-share.ts';
import { storeKey } from '../objects/keys.ts';

type Backing = Pick<Backend, 'store' | 'cache' | 'kinds'>;

/** The object that an Event is about, and the Event's severity. */
interface Subject {
  group: string;
  version: string;
  kind: string;
  namespace: string;
  name: string;
  uid: string;
  isWarning: boolean;
}

const maxOrphanedEvents = 5_000;
const intervalMs = 30_000;
/** The number of deletes per transaction. etcd allows 128 operations by default. */
const removedAtOnce = 100;

export function eventTrimmer(backend: Backend): Loop {
  const { clock, logger } = backend;
  const step = (): Promise<void> => removeOrphanedEvents(backend);
  return new Loop({ name: 'orphaned-events', intervalMs, clock, logger, step });
}

/** Deletes the oldest Events about deleted objects from the namespaces that have the most. Warnings go last. */
async function removeOrphanedEvents(backing: Backing): Promise<void> {
  const { cache, store } = backing;
  const events = cache.kind(names.Event);
  if (events.size <= maxOrphanedEvents) return;
  const orphans: { event: CachedObject; namespace: string; rank: number }[] = [];
  await forEachInTurns([...events.list()], (event) => {
    const subject = event.fact(subjectOf);
    if (subject && isDeleted(backing, subject))
      orphans.push({ event, namespace: subject.namespace, rank: subject.isWarning ? 0 : 1 });
  });
  orphans.sort((left, right) => left.rank - right.rank || right.event.revision - left.event.revision);
  const excess = beyondFairShare(orphans, maxOrphanedEvents).map(({ event }) => event);
  for (let at = 0; at < excess.length && !cache.isRestoring; at += removedAtOnce) {
    const compares = excess
      .slice(at, at + removedAtOnce)
      .map(({ key, revision }) => ({ key: storeKey(names.Event, key), modRevision: revision }));
    // After a conflict with an update or with another API server, the next pass deletes what is left.
    await store.transact({ compares, operations: compares.map(({ key }) => ({ type: 'delete', key })) });
  }
}

/** Ignores an object outside the Event's namespace, because trimming would reveal whether it exists. */
function subjectOf(event: AnyObject): Subject | undefined {
  const { involvedObject, metadata, type } = event as Event;
  const { apiVersion = 'v1', kind = '', namespace = '', name = '', uid = '' } = involvedObject;
  if (namespace !== metadata.namespace) return undefined;
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  return { group, version, kind, namespace, name, uid, isWarning: type === 'Warning' };
}

function isDeleted(
  { cache, kinds }: Backing,
  { group, version, kind, namespace, name, uid }: Subject,
): boolean {
  const served = kinds.byKind(group, version, kind);
  if (!served?.kind.namespaced) return false;
  const object = cache.kind(served.kind).get(`${namespace}/${name}`);
  // Compare UIDs, because another object may have taken the deleted object's name.
  return !object || (uid !== '' && object.fact(uidOf) !== uid);
}
