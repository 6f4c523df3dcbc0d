/** Deletes an application with its objects, except those that hold data. */
import { Application } from '../../api/kinds/resources.ts';
import { isEditable, removeObjects } from '../../controllers/applications/remove-objects.ts';
import { waitForObject } from '../objects/object-wait.ts';
import { type AppAccess, readApplication } from './app-access.ts';
import { forget, keptText, removalContext, shownMember } from './prune.ts';
import type { Wait } from './requests.ts';

/** Reports each object. The controller deletes most of them, and this function the rest, with the user's permissions. */
export async function deleteApplication(access: AppAccess, { timeoutMs }: Wait): Promise<void> {
  const { client, clock, signal, onProgress } = access;
  const application = await readApplication(access);
  const { metadata, status } = application;
  const members = status.objects ?? [];
  const context = removalContext(access);
  const options = { preconditions: { uid: metadata.uid }, propagationPolicy: 'Background' } as const;
  await client.delete(Application, metadata, { ...options, dryRun: true });
  const others = members.filter((member) => !isEditable(member, application));
  const removed = await removeObjects(context, application, others);
  if (removed.length > 0 && metadata.deletionTimestamp === undefined)
    await forget(
      access,
      removed.map(({ member }) => ({ member, outcome: 'absent' })),
    );
  await client.delete(Application, metadata, options);
  const waitingFor = `the deletion of application/${metadata.name}`;
  const target = { resource: Application, key: metadata };
  await waitForObject(client, target, (found) => !found, { clock, signal, timeoutMs, waitingFor });
  // This pass observes what the controller did, and deletes what the deployer recreated before it stopped.
  for (const removal of await removeObjects(context, application, members))
    onProgress(removal.outcome === 'kept' ? keptText(removal) : `${shownMember(removal.member)} deleted`);
}
