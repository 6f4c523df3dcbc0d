/**
 * The garbage collector deletes objects whose owners no longer exist. It also implements foreground and
 * orphan deletion. There is one controller per built-in kind, and one for all custom kinds (custom-kinds.ts).
 */
import type { Resource } from '../../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { withoutFinalizer } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import {
  type ControllerDefinition,
  controller,
  type Result,
  type Source,
} from '../../../client/controller.ts';
import { markPodsOrphaned } from '../../workloads/kubernetes/orphaning.ts';
import { CollectedKinds } from './collected-kinds.ts';
import {
  blockingFinalizer,
  type CollectionAction,
  decideChild,
  decideOwner,
  foregroundFinalizer,
  type OwnerState,
  orphanFinalizer,
  withoutOwner,
} from './decide.ts';
import { ancestorUids, ownerStateOf } from './owner-lookup.ts';

export const collectorConcurrency = 16;

/** Returns one garbage collection controller per kind. Each adds its kind to `kinds`. */
export function garbageCollectors(
  resources: readonly Resource<KubeObject>[],
  kinds = new CollectedKinds(),
): ControllerDefinition[] {
  // Events and Uploads have no owners and expire automatically. Caching them would only cost memory.
  const excluded = ['/Event', 'gantry.dev/Upload'];
  return resources
    .filter(({ kind, group }) => !excluded.includes(`${group}/${kind}`))
    .map((resource) => collectorOf(resource, kinds));
}

function collectorOf(resource: Resource<KubeObject>, kinds: CollectedKinds): ControllerDefinition {
  const definition = controller(resource)
    .options({ name: `garbage-collector-${resource.plural}`, concurrency: collectorConcurrency })
    .reconcile((object, { client }) => collect(object, { resource, kinds, client }));
  const source: Source = (informers, _caches, enqueue) => kinds.add(informers.informer(resource), enqueue);
  return { ...definition, sources: [source] };
}

interface Collection {
  /** The kind of the object that is being collected. */
  resource: Resource<KubeObject>;
  kinds: CollectedKinds;
  client: Client;
}

/** The delay before retrying after a write conflict, which gives the cache time to catch up. */
const retryMs = 50;

export async function collect(object: KubeObject, collection: Collection): Promise<Result | undefined> {
  const finalizer = blockingFinalizer(object);
  try {
    if (finalizer === orphanFinalizer) await markPodsOrphaned(object, collection.client);
    const action = finalizer
      ? await evaluateOwner(object, finalizer, collection)
      : await evaluateDependent(object, collection);
    await applyAction(action, object, collection);
    // The deletion of an owner that is not cached may never cause a watch event, so check again, with backoff.
    const isKept = action.type === 'keep' && object.metadata.deletionTimestamp === undefined;
    return isKept && collection.kinds.hasUncachedOwner(object) ? { requeueAfterMs: 0 } : undefined;
  } catch (error) {
    if (hasReason(error, 'Conflict')) return { requeueAfterMs: retryMs };
    throw error;
  }
}

async function evaluateDependent(object: KubeObject, collection: Collection): Promise<CollectionAction> {
  const states = new Map<string, OwnerState>();
  for (const owner of object.metadata.ownerReferences ?? []) {
    const state = await ownerStateOf(owner, object, collection);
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
  const decide = (dependents: readonly KubeObject[]): CollectionAction => {
    const isWaiting = (one: KubeObject): boolean => blockingFinalizer(one) === foregroundFinalizer;
    const ancestors = dependents.some(isWaiting) ? ancestorUids(object, collection.kinds) : undefined;
    // Objects under foreground deletion that own each other would otherwise wait for each other forever.
    const outsideCycle = dependents.filter((one) => !(isWaiting(one) && ancestors?.has(one.metadata.uid)));
    return decideOwner(finalizer, outsideCycle, uid);
  };
  const action = decide(collection.kinds.cachedDependents(object));
  if (action.type !== 'release') return action;
  return decide(await liveDependents(object, collection));
}

async function liveDependents(
  { metadata }: KubeObject,
  { kinds, client }: Collection,
): Promise<KubeObject[]> {
  const { namespace, uid } = metadata;
  const reachable = kinds.resources.filter((resource) => resource.namespaced || namespace === undefined);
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
  const { resource, kinds, client } = collection;
  const forEachDependent = forEachOf(kinds);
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

function forEachOf(kinds: CollectedKinds) {
  return async (dependents: readonly KubeObject[], act: Act): Promise<void> => {
    for (const child of dependents) {
      const resource = kinds.resourceOf(child);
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
  const { client, kinds } = collection;
  const rest = withoutOwner(child, owner.metadata.uid ?? '');
  if (rest.metadata.ownerReferences && (await evaluateDependent(rest, collection)).type !== 'delete') {
    await client.update(kind, rest);
    return;
  }
  const isOwner = kinds.cachedDependents(child).length > 0;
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
  await act().catch(undefinedIfNotFound);
}
