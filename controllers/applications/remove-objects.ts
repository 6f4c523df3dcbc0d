/**
 * Deletes objects of an application, for pruning and for the deletion of the application.
 *
 * Invariant: an object is deleted only if it names the application as its own, and only if the data guards allow it.
 * The list in the status is not trusted, because editors can write it.
 */

import type { Member } from '../../api/kinds/applications/application-shapes.ts';
import { belongsTo } from '../../api/kinds/applications/application-state.ts';
import { isArgoHook, isHelmHook, keepingMark } from '../../api/kinds/applications/sync-annotations.ts';
import { names, traitsOf } from '../../api/kinds/names.ts';
import { PersistentVolumeClaim, type Resource } from '../../api/kinds/resources.ts';
import { resourcesWith } from '../../api/kinds/resources-by-trait.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { checkRewind } from '../../client/rewind-check.ts';

export interface RemovalContext {
  client: Client;
  /** Returns undefined for a kind that the cluster does not serve. */
  resourceOf(type: Pick<Member, 'apiVersion' | 'kind'>): Promise<Resource<KubeObject> | undefined>;
  dryRun?: boolean | undefined;
  /** Which of an object's marks protect it. Defaults to `Delete`, the deletion of the application. */
  occasion?: 'Prune' | 'Delete';
  /** Names something that still needs the object, apart from what goes with the objects that have the `deleted` UIDs. */
  findUser?: (live: AnyObject, deleted: ReadonlySet<string | undefined>) => Promise<string | undefined>;
  /** Returns whether an object stays a part of the application, and so is left out of the result. */
  isSpared?: ((live: AnyObject) => boolean) | undefined;
}

/** `absent` means that the object does not exist, or no longer belongs to the application. */
export type Removal = { member: Member } & (
  | { outcome: 'deleted' | 'absent' }
  | { outcome: 'kept'; reason: string; isInUse?: true }
);

/** Deletes the members in reverse order, because later ones may depend on earlier ones. Keeps those that it may not. */
export async function removeObjects(
  context: RemovalContext,
  application: KubeObject,
  members: readonly Member[],
): Promise<Removal[]> {
  const { client, resourceOf, dryRun, isSpared, findUser } = context;
  const deleted = new Set<string | undefined>();
  const dataOwners = new Map<string | undefined, Map<string | undefined, string>>();
  const remove = async (member: Member): Promise<Removal | undefined> => {
    const resource = await resourceOf(member);
    const live = resource && (await client.get(resource, member).catch(undefinedIfNotFound));
    if (!resource || !live || !belongsTo(live, application)) return { member, outcome: 'absent' };
    if (isSpared?.(live as AnyObject)) return undefined;
    const { namespace, uid } = live.metadata;
    if (!dataOwners.has(namespace)) dataOwners.set(namespace, await ownersOfData(context, namespace));
    const reason = await whyKept(context, live as AnyObject, dataOwners.get(namespace)?.get(uid));
    if (reason !== undefined) return { member, outcome: 'kept', reason };
    const user = await findUser?.(live as AnyObject, deleted);
    if (user) return { member, outcome: 'kept', reason: `${user} still uses it`, isInUse: true };
    await client
      .delete(resource, member, { preconditions: { uid }, propagationPolicy: 'Background', dryRun })
      .catch(undefinedIfNotFound);
    deleted.add(uid);
    return { member, outcome: 'deleted' };
  };
  const removals: Removal[] = [];
  // The list is in the order in which objects first appeared, so a workload can precede the settings that it uses.
  const hasTasks = (member: Member): number => Number(traitsOf(member).template !== undefined);
  for (const member of members.toSorted((left, right) => hasTasks(left) - hasTasks(right)).toReversed()) {
    const removal = await remove(member).catch((error: unknown): Removal => {
      if (!hasReason(error, 'Forbidden')) throw error;
      return { member, outcome: 'kept', reason: error.message };
    });
    if (removal) removals.push(removal);
  }
  return removals;
}

export function isHook(object: KubeObject): boolean {
  return isArgoHook(object) || isHelmHook(object);
}

async function whyKept(
  { client, occasion = 'Delete' }: RemovalContext,
  now: AnyObject,
  ownedData: string | undefined,
): Promise<string | undefined> {
  const { refusal } = await checkRewind(client, { now, wanted: undefined, ownedData });
  const mark = keepingMark(now, occasion);
  return refusal ?? (mark && `it has ${mark}`);
}

/**
 * Returns the kind and name of some data by the UID of each object whose deletion the garbage collector would pass
 * on to it. The claims of ephemeral volumes do not count, because they end with their tasks.
 */
async function ownersOfData(
  { client, resourceOf }: RemovalContext,
  namespace: string | undefined,
): Promise<Map<string | undefined, string>> {
  const owners = new Map<string | undefined, string>();
  const visit = async ({ metadata }: KubeObject, data: string, isClaim: boolean): Promise<void> => {
    for (const reference of metadata.ownerReferences ?? []) {
      const { kind, name, uid } = reference;
      if (owners.has(uid) || (isClaim && (kind === names.Task.kind || kind === names.Pod.kind))) continue;
      owners.set(uid, data);
      const resource = await resourceOf(reference);
      const key = { namespace: metadata.namespace, name };
      const owner = resource && (await client.get(resource, key).catch(undefinedIf('NotFound', 'Forbidden')));
      if (owner) await visit(owner, data, isClaim);
    }
  };
  for (const kind of resourcesWith(({ holds }) => holds === 'data')) {
    if (namespace !== undefined && !kind.namespaced) continue;
    const isClaim = kind === PersistentVolumeClaim;
    // Pruning requires only the permission to list the claims of the object's own namespace.
    const found = await client.list(kind, { namespace }).catch((error: unknown) => {
      if (isClaim && namespace !== undefined) throw error;
      return undefinedIf('Forbidden', 'NotFound')(error);
    });
    for (const one of found?.items ?? [])
      await visit(one, `${isClaim ? 'claim' : kind.kind} ${one.metadata.name}`, isClaim);
  }
  return owners;
}

/**
 * Returns whether the role `edit` in the application's namespace may write the member. The controller deletes only such
 * members, so that permission to delete an application gives no further permission.
 */
export function isEditable(member: Member, application: KubeObject): boolean {
  return member.namespace === application.metadata.namespace && traitsOf(member).roles.write === 'edit';
}
