/**
 * The namespace controller. It deletes everything in a terminating namespace, waits until the namespace is
 * empty, and then removes the finalizer so that the namespace is deleted.
 *
 * Invariant: the finalizer is removed only after a live list of every kind has returned no objects.
 */

import { isDeepStrictEqual } from 'node:util';
import { namespaceFinalizer } from '../../../api/kinds/names.ts';
import {
  builtinResources,
  CustomResourceDefinition,
  Namespace,
  type Resource,
} from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { withoutFinalizer } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { controller, type ReconcileContext, type Result } from '../../../client/controller.ts';
import { listPages } from '../../../client/list-pages.ts';
import { collectionPath } from '../../../client/resource-path.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { customResources } from '../custom-resources.ts';
import { type RemainingObjects, remainingContentConditions } from './remaining-content.ts';

export const namespaceController = controller(Namespace)
  .options({ name: 'namespace', concurrency: 2 })
  .reconcile(reconcileNamespace);

/**
 * The minimum and maximum polling interval. Within these bounds, the interval is a tenth of the time that the
 * namespace has been terminating.
 */
const pollMs = { least: 500, most: 10_000 };

export async function reconcileNamespace(
  namespace: Namespace,
  { client, clock }: Pick<ReconcileContext, 'client' | 'clock'>,
): Promise<Result | undefined> {
  const { name, deletionTimestamp, finalizers } = namespace.metadata;
  if (deletionTimestamp === undefined || !finalizers?.includes(namespaceFinalizer)) return undefined;
  if (namespace.status.phase !== 'Terminating')
    return writeStatus(namespace, { ...namespace.status, phase: 'Terminating' }, client);
  // A restore can cancel the deletion, and the cache may not show that yet.
  const live = await client.get(Namespace, { name }).catch(undefinedIfNotFound);
  if (live?.metadata.deletionTimestamp === undefined) return undefined;
  const remains: RemainingObjects[] = [];
  for (const resource of await contentKinds(client)) {
    const objects = await deleteAllOfKind(resource, name, client);
    if (objects.length > 0) remains.push({ resource, objects });
  }
  // Other controllers may still have entries in the namespace's spec.finalizers. If so, wait. Removing an
  // entry triggers another reconcile.
  const isHeld = namespace.spec.finalizers?.some((finalizer) => finalizer !== 'kubernetes');
  if (remains.length === 0) return isHeld ? undefined : release(namespace, client);
  const conditions = remainingContentConditions(namespace.status.conditions, remains, clock.now());
  if (!isDeepStrictEqual(conditions, namespace.status.conditions))
    await writeStatus(namespace, { ...namespace.status, conditions }, client);
  return { requeueAfterMs: pauseAfter(clock.now() - Date.parse(deletionTimestamp)) };
}

/**
 * Returns all namespaced resource types, both built-in and custom. The CRDs are read directly from the API
 * server, not from a cache.
 */
async function contentKinds(client: Client): Promise<Resource<KubeObject>[]> {
  const { items } = await client.list(CustomResourceDefinition);
  return [...builtinResources, ...customResources(items)].filter(({ namespaced }) => namespaced);
}

function pauseAfter(ageMs: number): number {
  return Math.min(pollMs.most, Math.max(pollMs.least, ageMs / 10));
}

/** Writes the namespace's status. The resulting watch event triggers another reconcile. */
async function writeStatus(
  namespace: Namespace,
  status: Namespace['status'],
  client: Client,
): Promise<undefined> {
  await ignoringChanges(() => client.updateStatus(Namespace, { ...namespace, status }));
}

/** The controllers do nothing else while they parse a page, and the first page usually decides. */
const firstPageSize = 5;

/**
 * Requests deletion of all objects of one kind in the namespace. Returns those that existed before the request, or
 * only the first ones if they were not yet terminating.
 */
async function deleteAllOfKind(
  resource: Resource<KubeObject>,
  namespace: string,
  client: Client,
): Promise<KubeObject[]> {
  const objects: KubeObject[] = [];
  for await (const { items } of listPages(client, resource, { namespace, firstLimit: firstPageSize })) {
    objects.push(...items);
    if (items.some((item) => item.metadata.deletionTimestamp === undefined)) {
      const path = `${collectionPath(resource, namespace)}?propagationPolicy=Background`;
      await client.raw(path, { method: 'DELETE', discardResponse: true });
      break;
    }
  }
  return objects;
}

async function release(namespace: Namespace, client: Client): Promise<undefined> {
  await ignoringChanges(() => client.update(Namespace, withoutFinalizer(namespace, namespaceFinalizer)));
}
