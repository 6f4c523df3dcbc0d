/** Deletes an application with its objects, except those that hold data. */

import { memberKey, templateOf } from '../../api/kinds/applications/application-state.ts';
import { Application } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isEditable, type Removal, removeObjects } from '../../controllers/applications/remove-objects.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { type AppAccess, readApplication } from './app-access.ts';
import { forget, keptText, readMember, removalContext, shownMember } from './prune.ts';
import { deleteWithHooks, type Wait } from './requests.ts';
import { deleteKeptData, listKeptData } from './templates/kept-data.ts';

/** Reports each object. `deleteVolumes` also works for an application that has already been deleted. */
export async function deleteApplication(
  access: AppAccess,
  { deleteVolumes, ...wait }: Wait & { deleteVolumes?: boolean | undefined },
): Promise<void> {
  const { namespace, name, onProgress } = access;
  const application = await readApplication(access).catch(async (error: unknown) => {
    if (!deleteVolumes || (await listKeptData(access)).length === 0) throw error;
    return undefinedIfNotFound(error);
  });
  const isFromTemplate = !application || templateOf(application) !== undefined;
  if (deleteVolumes && !isFromTemplate)
    throw new ApiError(
      'BadRequest',
      `--delete-volumes applies only to an application from a template; delete the claims of application/${name} with 'gantry delete pvc'`,
    );
  const missing = application ? await missingRuns(access, application) : new Set<string>();
  const removals = application ? await deleteWithObjects(access, application, wait) : [];
  const data = isFromTemplate ? await listKeptData(access) : [];
  for (const removal of removals)
    if (
      !missing.has(memberKey(removal.member)) &&
      !data.some(({ shown }) => shown === shownMember(removal.member))
    )
      onProgress(await outcomeText(access, removal));
  if (deleteVolumes) return deleteKeptData(access, data, wait);
  for (const { shown } of data) onProgress(`${shown} kept`);
  if (data.length > 0)
    onProgress(
      `A new application with the same name and template gets this data. To delete the data:\n  gantry app delete ${name} -n ${namespace} --delete-volumes`,
    );
}

/** Returns the keys of the hooks and jobs that the status lists, but that have never been created or are gone. */
async function missingRuns(access: AppAccess, { status }: Application): Promise<Set<string>> {
  const missing = new Set<string>();
  for (const member of status.objects?.filter(({ run }) => run) ?? []) {
    const resource = await removalContext(access).resourceOf(member);
    const isMissing = await (resource &&
      access.client.get(resource, member).then(
        () => false,
        (error: unknown) => hasReason(error, 'NotFound'),
      ));
    if (isMissing) missing.add(memberKey(member));
  }
  return missing;
}

/** Editors can list any object in the status, so one that was not deleted may never have been a member. */
async function outcomeText(access: AppAccess, removal: Removal): Promise<string> {
  if (removal.outcome === 'kept') return keptText(removal);
  const { member } = removal;
  const live = removal.outcome === 'absent' && (await readMember(access, member));
  return `${shownMember(member)} ${live ? 'left: it is not part of the application' : 'deleted'}`;
}

/** The controller deletes most of the objects, and this function the rest, with the user's permissions. */
async function deleteWithObjects(
  access: AppAccess,
  application: Application,
  { timeoutMs }: Wait,
): Promise<Removal[]> {
  const { client, clock, signal } = access;
  const { metadata, spec, status } = application;
  const members = status.objects ?? [];
  const context = removalContext(access);
  const options = { preconditions: { uid: metadata.uid }, propagationPolicy: 'Background' } as const;
  await client.delete(Application, metadata, { ...options, dryRun: true });
  const hasHooks =
    metadata.deletionTimestamp === undefined && status.releases?.some((each) => each.deletionHooks);
  const isDeleted =
    hasHooks && spec.source !== undefined && (await deleteWithHooks(access, application, { timeoutMs }));
  if (hasHooks && !isDeleted)
    access.onProgress(
      'Warning: the hooks for deletion do not run, because that takes a deployer of this version',
    );
  if (!isDeleted) {
    const others = members.filter((member) => !isEditable(member, application));
    const removed = await removeObjects(context, application, others);
    if (removed.length > 0 && metadata.deletionTimestamp === undefined)
      await forget(
        access,
        removed.map(({ member }) => ({ member, outcome: 'absent' })),
      );
    await client.delete(Application, metadata, options);
  }
  const waitingFor = `the deletion of application/${metadata.name}`;
  const target = { resource: Application, key: metadata };
  await waitForObject(client, target, (found) => !found, { clock, signal, timeoutMs, waitingFor });
  // This pass observes what the controller did, and deletes what the deployer recreated before it stopped.
  return removeObjects(context, application, members);
}
