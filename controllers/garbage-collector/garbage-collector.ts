/**
 * The garbage collector deletes objects whose owners no longer exist. It also implements foreground and
 * orphan deletion. There is one controller per kind. An object is enqueued in these cases:
 * - Its own ownership metadata changes.
 * - One of its owners is deleted.
 * - It is terminating, and one of its dependents changes.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
  type Source,
} from '../../client/controller.ts';
import type { Change } from '../../client/informer.ts';
import { markPodsOrphaned } from '../workloads/orphaning.ts';
import {
  blockingFinalizer,
  type CollectionAction,
  decideChild,
  decideOwner,
  foregroundFinalizer,
  type OwnerState,
  orphanFinalizer,
  withoutFinalizer,
  withoutOwner,
} from './decide.ts';
import { keyOfOwner, OwnerLookup, resourceOf } from './owner-lookup.ts';

/**
 * Returns one garbage collection controller per kind. `resources` must include every kind that can be an
 * owner or a dependent.
 */
export function garbageCollectors(resources: readonly Resource<KubeObject>[]): ControllerDefinition[] {
  // Events and Uploads have no owners and expire automatically. Caching them would only cost memory.
  const excluded = ['/Event', 'gantry.dev/Upload'];
  const collected = resources.filter(({ kind, group }) => !excluded.includes(`${group}/${kind}`));
  const owners = new OwnerLookup(collected);
  const queues: Collector['queues'] = new Map();
  return collected.map((resource) => collectorOf({ resource, owners, collected, queues }));
}

interface Collector {
  resource: Resource<KubeObject>;
  owners: OwnerLookup;
  /** Every kind that can be an owner or a dependent. */
  collected: readonly Resource<KubeObject>[];
  /**
   * Maps each kind to the function that enqueues an object in that kind's garbage collection controller. Each
   * controller watches only its own kind. It uses this map to enqueue owners and dependents of other kinds.
   */
  queues: Map<Resource<KubeObject>, (key: string) => void>;
}

function collectorOf(collector: Collector): ControllerDefinition {
  const { resource, owners, collected, queues } = collector;
  const definition = controller(resource)
    .options({ name: `garbage-collector-${resource.plural}`, concurrency: 8 })
    .reconcile((object, context) => collect(object, { ...collector, context }));
  const forgetOnList: Source = (informers) => informers.informer(resource).onList(() => owners.forget());
  const enqueueRelated: Source = (informers, caches, enqueue) => {
    queues.set(resource, enqueue);
    informers.informer(resource).onChange((change) => {
      if (!concernsOwnership(change)) return;
      if (change.type === 'deleted') enqueueDependents(change.object, collector, caches);
      else enqueue(keyOf(change.object));
      if (change.type === 'updated') enqueueTerminatingOwners(change.old, collector, caches);
      enqueueTerminatingOwners(change.object, collector, caches);
    });
  };
  return { ...definition, sources: [forgetOnList, enqueueRelated], resources: collected };
}

function enqueueDependents(owner: KubeObject, { collected, queues }: Collector, caches: Caches): void {
  for (const resource of collected)
    for (const child of caches.cache(resource).ownedBy(owner)) queues.get(resource)?.(keyOf(child));
}

/**
 * Enqueues each terminating owner of `child`, because the owner's deletion may be waiting for this child.
 * Owners that are not terminating are skipped. If such an owner is deleted later, the watch event for that
 * deletion enqueues it.
 */
function enqueueTerminatingOwners(child: KubeObject, { collected, queues }: Collector, caches: Caches): void {
  for (const owner of child.metadata.ownerReferences ?? []) {
    const resource = resourceOf(owner, collected);
    if (!resource) continue;
    const key = keyOf({ metadata: keyOfOwner(owner, resource, child) });
    if (caches.cache(resource).get(key)?.metadata.deletionTimestamp !== undefined)
      queues.get(resource)?.(key);
  }
}

/**
 * Returns whether a change affects garbage collection. Most updates are heartbeats and status reports, which
 * do not.
 */
function concernsOwnership(change: Change<KubeObject>): boolean {
  return change.type !== 'updated' || ownership(change.old) !== ownership(change.object);
}

/**
 * Serializes the object's deletionTimestamp, finalizers and ownerReferences to one string, so that two
 * versions of the object are cheap to compare.
 */
function ownership({ metadata }: KubeObject): string {
  const { deletionTimestamp, finalizers, ownerReferences } = metadata;
  return JSON.stringify([deletionTimestamp, finalizers, ownerReferences]);
}

interface Collection extends Collector {
  context: ReconcileContext;
}

/** The delay before retrying after a write conflict, which gives the cache time to catch up. */
const retryMs = 50;

async function collect(object: KubeObject, collection: Collection): Promise<Result | undefined> {
  const finalizer = blockingFinalizer(object);
  try {
    if (finalizer === orphanFinalizer) await markPodsOrphaned(object, collection.context.client);
    const action = finalizer
      ? await evaluateOwner(object, finalizer, collection)
      : await evaluateDependent(object, collection);
    await applyAction(action, object, collection);
    return undefined;
  } catch (error) {
    if (hasReason(error, 'Conflict')) return { requeueAfterMs: retryMs };
    throw error;
  }
}

async function evaluateDependent(
  object: KubeObject,
  { owners, context }: Collection,
): Promise<CollectionAction> {
  const states = new Map<string, OwnerState>();
  const lookup = { client: context.client, caches: context };
  for (const owner of object.metadata.ownerReferences ?? []) {
    const state = await owners.stateOf(owner, object, lookup);
    states.set(owner.uid, state);
  }
  return decideChild(object, ({ uid }) => states.get(uid) ?? 'unknown');
}

/**
 * Decides what to do with an owner object that is being deleted. The decision is based on the owner's
 * dependents in the informer caches. Before it decides to remove the owner's finalizer, the function lists
 * the dependents directly from the API server and checks again.
 */
async function evaluateOwner(
  object: KubeObject,
  finalizer: string,
  collection: Collection,
): Promise<CollectionAction> {
  const uid = object.metadata.uid ?? '';
  const decide = (dependents: readonly KubeObject[]): CollectionAction =>
    decideOwner(
      finalizer,
      dependents.filter((dependent) => !isInOwnershipCycle(dependent, object, collection)),
      uid,
    );
  const action = decide(cachedDependents(object, collection));
  if (action.type !== 'release') return action;
  return decide(await liveDependents(object, collection));
}

/**
 * Detects an ownership cycle. Two objects under foreground deletion that own each other, directly or
 * indirectly, would otherwise wait for each other forever.
 */
function isInOwnershipCycle(
  dependent: KubeObject,
  owner: KubeObject,
  { owners, context }: Collection,
): boolean {
  return blockingFinalizer(dependent) === foregroundFinalizer && owners.isOwnedBy(owner, dependent, context);
}

function cachedDependents(owner: KubeObject, { collected, context }: Collection): KubeObject[] {
  return collected.flatMap((resource) => context.cache(resource).ownedBy(owner));
}

async function liveDependents(
  { metadata }: KubeObject,
  { collected, context: { client } }: Collection,
): Promise<KubeObject[]> {
  const { namespace, uid } = metadata;
  const reachable = collected.filter((resource) => resource.namespaced || namespace === undefined);
  const lists = await Promise.all(
    reachable.map((resource) => client.list(resource, namespace === undefined ? {} : { namespace })),
  );
  return lists
    .flatMap(({ items }) => items)
    .filter((item) => item.metadata.ownerReferences?.some((owner) => owner.uid === uid));
}

async function applyAction(
  action: CollectionAction,
  object: KubeObject,
  collection: Collection,
): Promise<void> {
  const { resource, collected, context } = collection;
  const { client } = context;
  const forEachDependent = forEachOf(collected);
  switch (action.type) {
    case 'keep':
      return;
    case 'delete':
      return ignoreNotFound(() => deleteObject(resource, object, client));
    case 'forget':
      return ignoreNotFound(async () => {
        await client.update(
          resource,
          action.owners.reduce((rest, { uid }) => withoutOwner(rest, uid), object),
        );
      });
    case 'deleteDependents':
      return forEachDependent(action.dependents, (kind, child) =>
        deleteOrDetachDependent(child, kind, object, collection),
      );
    case 'orphanDependents':
      return forEachDependent(action.dependents, async (kind, child) => {
        await client.update(kind, withoutOwner(child, object.metadata.uid ?? ''));
      });
    case 'release':
      return ignoreNotFound(async () => {
        await client.update(resource, withoutFinalizer(object, action.finalizer));
      });
  }
}

type Act = (resource: Resource<KubeObject>, child: KubeObject) => Promise<void>;

function forEachOf(collected: readonly Resource<KubeObject>[]) {
  return async (dependents: readonly KubeObject[], act: Act): Promise<void> => {
    for (const child of dependents) {
      const resource = resourceOf(child, collected);
      if (resource) await ignoreNotFound(() => act(resource, child));
    }
  };
}

/**
 * Handles one dependent of an owner under foreground deletion. If the dependent has another owner, only the
 * reference is removed. Otherwise the dependent is deleted, in the foreground if it has dependents of its
 * own.
 */
async function deleteOrDetachDependent(
  child: KubeObject,
  kind: Resource<KubeObject>,
  owner: KubeObject,
  collection: Collection,
): Promise<void> {
  const { client } = collection.context;
  const rest = withoutOwner(child, owner.metadata.uid ?? '');
  if (rest.metadata.ownerReferences && (await evaluateDependent(rest, collection)).type !== 'delete') {
    await client.update(kind, rest);
    return;
  }
  const isOwner = cachedDependents(child, collection).length > 0;
  await deleteObject(kind, child, client, isOwner ? 'Foreground' : 'Background');
}

/**
 * Deletes the object with uid and resourceVersion preconditions, so that the delete fails if an owner was
 * added after the decision.
 */
async function deleteObject(
  resource: Resource<KubeObject>,
  { metadata }: KubeObject,
  client: Client,
  propagationPolicy: 'Background' | 'Foreground' = 'Background',
): Promise<void> {
  const { uid, resourceVersion } = metadata;
  const preconditions = {
    ...(uid === undefined ? {} : { uid }),
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
  };
  await client.delete(resource, metadata, { propagationPolicy, preconditions });
}

async function ignoreNotFound(act: () => Promise<void>): Promise<void> {
  try {
    await act();
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
  }
}
