/** Reads the objects whose versions a deployer records before it sleeps (controllers/applications/sleep). */
import { previewCommitAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { conditionTypes, currentRelease } from '../../../api/kinds/applications/application-state.ts';
import { type Sighting, watchedObjects } from '../../../api/kinds/applications/idle-digests.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import type { AppAccess } from '../app-access.ts';

/** The deployer has no permission in the namespace of a preview that was refused, which counts as missing. */
export async function readWatchedObjects(
  { client, discovery }: AppAccess,
  application: Application,
): Promise<Sighting[]> {
  const sightings: Sighting[] = [];
  for (const watched of watchedObjects(application)) {
    const read = async () => client.get(await discovery.ofKind(watched.apiVersion, watched.kind), watched);
    sightings.push({ watched, object: await read().catch(undefinedIf('NotFound', 'Forbidden')) });
  }
  return sightings;
}

/** Returns whether the deployer has handed each preview its commit, and reports the preview's state instead of an error. */
export function arePreviewsServed(
  { status }: Application,
  sightings: readonly Sighting[],
  branches: ReadonlyMap<string, string>,
): boolean {
  const children = sightings.filter(({ watched }) => watched.role === 'preview');
  return (status.previews ?? []).every(({ branch, commit }, index) => {
    const child = children[index]?.object as Application | undefined;
    if (!child) return conditionOf(status.conditions, conditionTypes.previews) !== undefined;
    const handed = child.metadata.annotations?.[previewCommitAnnotation];
    return handed === branches.get(branch) && commit === currentRelease(child.status)?.commit;
  });
}
