/** Deletes the objects that an application no longer has, and updates the list in its status. */

import { hookAnnotation } from '../../api/kinds/applications/application-names.ts';
import type { Member } from '../../api/kinds/applications/application-shapes.ts';
import { memberKey, memberOf } from '../../api/kinds/applications/application-state.ts';
import { apiGroupOf } from '../../api/kinds/names.ts';
import type { Application } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import {
  type Removal,
  type RemovalContext,
  removeObjects,
} from '../../controllers/applications/remove-objects.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import { shownName } from '../objects/resource-names.ts';
import { type AppAccess, changeStatus } from './app-access.ts';
import { userFinder } from './plan/live-work.ts';

export interface PruneRequest extends Pick<RemovalContext, 'dryRun' | 'isSpared'> {
  /** The objects that stay. */
  wanted: readonly AnyObject[];
  /** The objects to consider. Defaults to all of the application. */
  candidates?: readonly Member[];
  includesHelmHooks?: boolean;
}

/**
 * Reports each object that it deletes or keeps. Helm's hooks stay, as they do in Helm. An object that is still in use
 * is marked `prunePending` in the status.
 */
export async function prune(
  access: AppAccess,
  application: Application,
  request: PruneRequest,
): Promise<Removal[]> {
  const { wanted, candidates = application.status.objects ?? [], dryRun } = request;
  const staying = new Set(wanted.map((object) => memberKey(memberOf(object))));
  const context = removalContext(access);
  const removals = await removeObjects(
    {
      ...context,
      dryRun,
      occasion: 'Prune',
      findUser: userFinder(context),
      isSpared: (live) =>
        (!request.includesHelmHooks && live.metadata.annotations?.[hookAnnotation] !== undefined) ||
        request.isSpared?.(live) === true,
    },
    application,
    candidates.filter((member) => !staying.has(memberKey(member))),
  );
  for (const removal of removals)
    if (removal.outcome === 'deleted') access.onProgress(`${shownMember(removal.member)} pruned`);
    else if (removal.outcome === 'kept' && removal.member.kept !== removal.reason)
      access.onProgress(keptText(removal));
  if (!dryRun && removals.length > 0) await forget(access, removals);
  return removals;
}

/** Removes the objects that are gone from the status, and notes why others were kept. */
export function forget(access: AppAccess, removals: readonly Removal[]): Promise<Application> {
  const byKey = new Map(removals.map((removal) => [memberKey(removal.member), removal]));
  return changeStatus(access, (status) => {
    status.objects = (status.objects ?? []).flatMap((member) => {
      const removal = byKey.get(memberKey(member));
      if (!removal) return [member];
      if (removal.outcome !== 'kept') return [];
      const { prunePending: _pending, ...listed } = member;
      return [{ ...listed, kept: removal.reason, ...(removal.isInUse && { prunePending: true }) }];
    });
  });
}

/** Finds a kind in any version of its API, because a release may name a version that is no longer served. */
export function removalContext({ client, discovery }: ClusterAccess): RemovalContext {
  return {
    client,
    async resourceOf({ apiVersion, kind }) {
      const group = apiGroupOf(apiVersion);
      const find = (all: Awaited<ReturnType<typeof discovery.all>>) =>
        all.find((each) => each.kind === kind && each.group === group);
      return find(await discovery.all()) ?? find(await discovery.refresh());
    },
  };
}

/** Returns undefined if the object does not exist, or if the cluster no longer serves its kind. */
export async function readMember(access: ClusterAccess, member: Member): Promise<AnyObject | undefined> {
  const resource = await removalContext(access).resourceOf(member);
  return (resource && (await access.client.get(resource, member).catch(undefinedIfNotFound))) as
    | AnyObject
    | undefined;
}

export function shownMember({ apiVersion, kind, name }: Member): string {
  return shownName({ singular: kind.toLowerCase(), group: apiGroupOf(apiVersion) }, name);
}

export function keptText({ member, reason }: Removal & { outcome: 'kept' }): string {
  return `${shownMember(member)} kept: ${reason}`;
}
