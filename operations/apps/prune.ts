/** Deletes the objects that an application no longer has, and updates the list in its status. */

import type { Member } from '../../api/kinds/applications/application-shapes.ts';
import { memberKey, memberOf } from '../../api/kinds/applications/application-state.ts';
import { apiGroupOf } from '../../api/kinds/names.ts';
import type { Application } from '../../api/kinds/resources.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import {
  isHook,
  type Removal,
  type RemovalContext,
  removeObjects,
} from '../../controllers/applications/remove-objects.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import { shownName } from '../objects/resource-names.ts';
import { type AppAccess, changeStatus } from './app-access.ts';

export interface PruneRequest extends Pick<RemovalContext, 'dryRun' | 'isSpared'> {
  /** The objects that stay. */
  wanted: readonly AnyObject[];
  /** The objects to consider. Defaults to all of the application. */
  candidates?: readonly Member[];
}

/** Reports each object that it deletes or keeps. The hooks of a Helm chart stay, as they do in Helm. */
export async function prune(
  access: AppAccess,
  application: Application,
  request: PruneRequest,
): Promise<void> {
  const { wanted, candidates = application.status.objects ?? [], dryRun } = request;
  const staying = new Set(wanted.map((object) => memberKey(memberOf(object))));
  const removals = await removeObjects(
    {
      ...removalContext(access),
      dryRun,
      isSpared: (live) => isHook(live) || request.isSpared?.(live) === true,
    },
    application,
    candidates.filter((member) => !staying.has(memberKey(member))),
  );
  for (const removal of removals)
    if (removal.outcome === 'deleted') access.onProgress(`${shownMember(removal.member)} pruned`);
    else if (removal.outcome === 'kept' && removal.member.kept !== removal.reason)
      access.onProgress(keptText(removal));
  if (!dryRun && removals.length > 0) await forget(access, removals);
}

/** Removes the objects that are gone from the status, and notes why others were kept. */
export function forget(access: AppAccess, removals: readonly Removal[]): Promise<Application> {
  const byKey = new Map(removals.map((removal) => [memberKey(removal.member), removal]));
  return changeStatus(access, (status) => {
    status.objects = (status.objects ?? []).flatMap((member) => {
      const removal = byKey.get(memberKey(member));
      if (!removal) return [member];
      return removal.outcome === 'kept' ? [{ ...member, kept: removal.reason }] : [];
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

export function shownMember({ apiVersion, kind, name }: Member): string {
  return shownName({ singular: kind.toLowerCase(), group: apiGroupOf(apiVersion) }, name);
}

export function keptText({ member, reason }: Removal & { outcome: 'kept' }): string {
  return `${shownMember(member)} kept: ${reason}`;
}
