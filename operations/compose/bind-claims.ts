/**
 * Protects the claims that took the place of bind mounts in earlier deployments. The same file may now convert to a
 * copy, a host path or part of another claim, any of which would hide the data.
 */
import { Job, PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { isWithin } from '../../lib/platform.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { shownPath } from './file/local-file.ts';
import type { Mount } from './file/mounts.ts';
import type { Project } from './file/project.ts';
import { bindClaimName, bindMountsOf, holdsNoFiles, isEmpty, isOfProject } from './objects/bind-sources.ts';
import { type ComposeObject, objectName, projectLabel } from './objects/compose-object.ts';
import { type Conversion, convertProject } from './objects/convert.ts';

/**
 * Converts the project again if necessary, so that a directory without files keeps the claim that it has, and one that
 * has only placeholders in subdirectories gets a claim.
 */
export async function withKeptClaims(
  conversion: Conversion,
  destination: NamespaceScope,
): Promise<Conversion> {
  const { project, objects, local } = conversion;
  const mounts = bindMountsOf(project).filter(({ source }) => holdsNoFiles(source));
  const unused = await mountsWithUnusedClaims(objects, project, destination);
  const kept = unused.filter((mount) => mounts.includes(mount));
  const copies = local ? [] : mounts.filter((mount) => isOfProject(mount, project) && !isEmpty(mount.source));
  if (kept.length + copies.length === 0) return conversion;
  if (copies.length > 0) {
    // A claim of an inner directory must not become part of the claim of an outer one.
    const existing = await mountsWithUnusedClaims([], project, destination);
    kept.push(...existing.filter(({ source }) => isEmpty(source)));
    kept.push(...(await copiesToReplace(copies, conversion, destination)));
  }
  return convertProject(project, {
    local,
    keptClaims: new Set(kept.map((mount) => bindClaimName(mount, project))),
  });
}

/**
 * Returns the outermost of the copies that no deployed job has. A claim in place of a deployed copy would restart its
 * tasks, and lose what they have written, in a release that otherwise leaves them alone.
 */
async function copiesToReplace(
  copies: readonly Mount[],
  { project, objects }: Conversion,
  { client, namespace }: NamespaceScope,
): Promise<Mount[]> {
  const { items } = await client.list(Job, { namespace, labelSelector: `${projectLabel}=${project.name}` });
  const deployedCopies = new Set(
    items.flatMap(({ spec: { template } }) => {
      const { containers, volumes = [] } = template.spec;
      const isCopy = (name: string): boolean =>
        volumes.some((each) => each.name === name && (each.upload || each.configMap || each.secret));
      return containers.flatMap(({ name, volumeMounts = [] }) =>
        volumeMounts.flatMap((mount) => (isCopy(mount.name) ? `${name}:${mount.mountPath}` : [])),
      );
    }),
  );
  const deployed = project.services.flatMap(({ name, mounts }) =>
    mounts.filter(({ target }) => deployedCopies.has(`${objectName(name)}:${target}`)),
  );
  const takenNames = objects.flatMap(({ object }) =>
    object.kind === PersistentVolumeClaim.kind ? object.metadata.name : [],
  );
  const free = copies.filter(
    (mount) =>
      !takenNames.includes(bindClaimName(mount, project)) &&
      !deployed.some((other) => copies.includes(other) && isWithin(mount.source, other.source)),
  );
  return free.filter(
    ({ source }) => !free.some((outer) => outer.source !== source && isWithin(outer.source, source)),
  );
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
