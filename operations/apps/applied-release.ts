/** Records what `gantry apply` deploys as a release of an application that has no Git source. */

import type { Member, Release } from '../../api/kinds/applications/application-shapes.ts';
import {
  appliedRelease,
  isGood,
  memberKey,
  memberOf,
} from '../../api/kinds/applications/application-state.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { Application } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { createIfMissing } from '../../client/create-if-missing.ts';
import { deleteReleaseSecrets } from '../../controllers/applications/release-secrets.ts';
import type { Located } from '../objects/object-source.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { type AppAccess, changeStatus, readApplication } from './app-access.ts';
import { requireNoTemplate } from './membership.ts';
import { beginRelease, hasObjects } from './release-records.ts';

const deletionWaitMs = 60_000;

/** Returns undefined if there is none. Throws ApiError Conflict if it follows Git, whose deployer would undo the apply. */
export async function findUnmanaged(access: AppAccess): Promise<Application | undefined> {
  const { client, namespace, name, clock, signal } = access;
  const application = await readApplication(access).catch(undefinedIfNotFound);
  if (application?.metadata.deletionTimestamp !== undefined) {
    const waitingFor = `the deletion of application/${name}`;
    const options = { clock, signal, timeoutMs: deletionWaitMs, waitingFor };
    return waitForObject(
      client,
      { resource: Application, key: application.metadata },
      (found) => !found,
      options,
    );
  }
  requireNoTemplate(application);
  if (!application?.spec.source) return application;
  throw new ApiError(
    'Conflict',
    `application/${name} in namespace "${namespace}" follows ${application.spec.source.url}; push a commit, or deploy to another namespace with -n`,
  );
}

export interface AppliedRelease {
  application: Application;
  /** Unset if the objects are those of the running release, which needs no further record. */
  release?: Release;
}

export async function recordApply(
  access: AppAccess,
  existing: Application | undefined,
  { objects, adopted }: { objects: readonly AnyObject[]; adopted: readonly Member[] },
): Promise<AppliedRelease> {
  const { client, namespace, name } = access;
  const last = existing && appliedRelease(existing.status);
  const listed = new Set(existing?.status.objects?.map(memberKey));
  const isListed = [...adopted, ...objects.map(memberOf)].every((member) => listed.has(memberKey(member)));
  if (
    existing &&
    last &&
    isGood(last) &&
    isListed &&
    (await hasObjects(access, existing, { release: last, objects }))
  )
    return { application: existing };
  if (!existing) await createIfMissing(client, Application, { metadata: { namespace, name } });
  return beginRelease(access, { objects, adopted, origin: {} });
}

/**
 * Takes objects that `gantry delete -f` has deleted off the application's list. Deletes the application once only data
 * remains. Does nothing if the user may not write applications.
 */
export async function forgetDeleted(access: AppAccess, deleted: readonly Located[]): Promise<void> {
  const found = await readApplication(access).catch(undefinedIf('NotFound', 'Forbidden'));
  if (!found || found.spec.source || found.metadata.deletionTimestamp !== undefined) return;
  const keys = new Set(
    deleted.map(({ resource: { apiVersion, kind }, key }) =>
      memberKey({ apiVersion, kind, ...key } as Member),
    ),
  );
  const application = await changeStatus(access, (status) => {
    const left = status.objects?.filter((member) => !keys.has(memberKey(member))) ?? [];
    status.objects = left.every((member) => member.kept !== undefined || traitsOf(member).holds === 'data')
      ? []
      : left;
  }).catch(undefinedIf('Forbidden'));
  if (!application || application.status.objects?.length) return;
  const { client } = access;
  const ignored = undefinedIf('NotFound', 'Forbidden');
  await client.delete(Application, application.metadata).catch(ignored);
  // The releases hold the project's Secrets, so they go at once, without waiting for the garbage collector.
  await deleteReleaseSecrets(client, application).catch(ignored);
}
