/** Deletes what a release has left for later: objects that were still in use, and finished hooks. */
import {
  appliedRelease,
  isActive,
  memberKey,
  memberOf,
} from '../../../api/kinds/applications/application-state.ts';
import { hasDeletePolicy } from '../../../api/kinds/applications/sync-annotations.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isHook } from '../../../controllers/applications/remove-objects.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { prune } from '../prune.ts';
import { readRelease } from '../release-records.ts';

/** Makes no request unless a member is marked `prunePending`. An editor can set that mark, so the release decides. */
export async function finishPruning(access: AppAccess, application: Application): Promise<void> {
  const { status } = application;
  const candidates = status.objects?.filter(({ prunePending }) => prunePending) ?? [];
  const release = appliedRelease(status);
  if (candidates.length === 0 || !release || status.releases?.some(isActive)) return;
  const wanted = (await readRelease(access, application, release.number)).filter((one) => !mayBeDeleted(one));
  await prune(access, application, { wanted, candidates, includesHelmHooks: true });
  const staying = new Set(wanted.map((object) => memberKey(memberOf(object))));
  if (!candidates.some((member) => staying.has(memberKey(member)))) return;
  await changeStatus(access, ({ objects = [] }) => {
    for (const member of objects) if (staying.has(memberKey(member))) delete member.prunePending;
  });
}

function mayBeDeleted(object: AnyObject): boolean {
  return (
    isHook(object) && (hasDeletePolicy(object, 'HookSucceeded') || hasDeletePolicy(object, 'HookFailed'))
  );
}
