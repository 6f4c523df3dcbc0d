/** Marks objects as those of an application, and keeps one application from taking the objects of another. */
import { applicationAnnotation } from '../../api/kinds/applications/application-names.ts';
import { applicationKeyOf, templateOf } from '../../api/kinds/applications/application-state.ts';
import { Application } from '../../api/kinds/resources.ts';
import { projectLabel } from '../../api/kinds/tasks/compose-annotations.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { keyOf, splitKey } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Manifest } from '../apply/manifest.ts';
import { type DesiredObject, withManifestPosition } from '../apply/manifest-objects.ts';

interface Owner {
  namespace: string;
  name: string;
}

/** Adds the annotation that allows pruning. The objects of the Compose project have its label instead. */
export function markManifests(manifests: readonly Manifest[], owner: Owner): Manifest[] {
  return manifests.map((manifest) => {
    const { metadata } = manifest.object;
    if (
      metadata.labels?.[projectLabel] === owner.name &&
      (metadata.namespace ?? owner.namespace) === owner.namespace
    )
      return manifest;
    const annotations = { ...metadata.annotations, [applicationAnnotation]: keyOf({ metadata: owner }) };
    return { ...manifest, object: { ...manifest.object, metadata: { ...metadata, annotations } } };
  });
}

/** Throws ApiError Conflict if an object belongs to another application that exists. Other objects are adopted. */
export async function requireUnclaimed(
  client: Client,
  wanted: readonly DesiredObject[],
  owner: Owner,
): Promise<void> {
  const unreadable = undefinedIf('NotFound', 'Forbidden');
  for (const one of wanted) {
    const { resource, object } = one;
    if (resource.verbs.length === 0 || !object.metadata.name) continue;
    const live = await client.get(resource, object.metadata).catch(unreadable);
    const key = live && applicationKeyOf(live);
    if (!key || key === keyOf({ metadata: owner })) continue;
    const isGone = await client.get(Application, splitKey(key)).then(
      () => false,
      (error: unknown) => unreadable(error) ?? (error as ApiError).reason === 'NotFound',
    );
    const message = `belongs to the application ${key}; remove it from there first, or give it another name`;
    if (!isGone) throw withManifestPosition(new ApiError('Conflict', message), one);
  }
}

/** Throws ApiError Conflict for an application from a template, whose objects a release of other files would prune. */
export function requireNoTemplate(application: Application | undefined): void {
  const template = application && templateOf(application);
  if (template)
    throw new ApiError(
      'Conflict',
      `application/${application.metadata.name} was created from the template ${template}; choose another name or namespace`,
    );
}
