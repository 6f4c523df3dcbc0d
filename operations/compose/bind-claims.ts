/**
 * Protects the claims that took the place of bind mounts in earlier deployments. The same file may now convert to a
 * copy, a host path or part of another claim, any of which would hide the data.
 */
import { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { shownPath } from './file/local-file.ts';
import type { Mount } from './file/mounts.ts';
import type { Project } from './file/project.ts';
import { bindClaimName, bindMountsOf, holdsNoFiles } from './objects/bind-sources.ts';
import { type ComposeObject, projectLabel } from './objects/compose-object.ts';
import { type Conversion, convertProject } from './objects/convert.ts';

/** Converts the project again if necessary, so that a directory without files keeps the claim that it has. */
export async function withKeptClaims(
  conversion: Conversion,
  destination: NamespaceScope,
): Promise<Conversion> {
  const { project, objects, local } = conversion;
  const replaced = await mountsWithUnusedClaims(objects, project, destination);
  const kept = replaced.filter(({ source }) => holdsNoFiles(source));
  if (kept.length === 0) return conversion;
  return convertProject(project, {
    local,
    keptClaims: new Set(kept.map((mount) => bindClaimName(mount, project))),
  });
}

/** Throws if the objects leave out the claim of a bind mount, unless the mount only reads the directory's own files. */
export async function refuseReplacedClaims(
  objects: readonly ComposeObject[],
  project: Project,
  destination: NamespaceScope,
): Promise<void> {
  const replaced = await mountsWithUnusedClaims(objects, project, destination);
  const mount = replaced.find(({ readOnly, source }) => !readOnly || holdsNoFiles(source));
  if (!mount) return;
  const name = bindClaimName(mount, project);
  throw mount.at.error(
    `${shownPath(mount.source)} would replace the volume pvc/${name}, which has its data so far; to keep the data, mount a named volume "${name}" instead; otherwise copy what you need with 'gantry cp pvc/${name}:/ DIRECTORY', and delete the claim`,
  );
}

async function mountsWithUnusedClaims(
  objects: readonly ComposeObject[],
  project: Project,
  { client, namespace }: NamespaceScope,
): Promise<Mount[]> {
  const mounts = bindMountsOf(project);
  if (mounts.length === 0) return [];
  const labelSelector = `${projectLabel}=${project.name}`;
  const { items } = await client.list(PersistentVolumeClaim, { namespace, labelSelector });
  const unused = new Set(items.map(({ metadata }) => metadata.name));
  for (const { object } of objects)
    if (object.kind === PersistentVolumeClaim.kind) unused.delete(object.metadata.name);
  return mounts.filter((mount) => unused.has(bindClaimName(mount, project)));
}
