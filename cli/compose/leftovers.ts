/** Reports what a Compose project leaves in the cluster, and selects what `gantry delete -f` removes. */
import type { Project } from '../../operations/compose/file/project.ts';
import { listProjectObjects, type ProjectObjects, serviceOf } from '../../operations/compose/live-objects.ts';
import { projectLabel, serviceLabel } from '../../operations/compose/objects/compose-object.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import type { CommandContext } from '../command.ts';
import { printServerWarning } from '../output/server-warning.ts';

export async function warnOfOrphans(
  context: CommandContext,
  project: Project,
  { orphans }: ProjectObjects,
): Promise<void> {
  const { namespaceFlag = '' } = await context.session();
  for (const service of new Set(orphans.map(({ object }) => serviceOf(object)))) {
    const own = orphans.filter(({ object }) => serviceOf(object) === service);
    const types = [...new Set(own.map(({ resource }) => resource.plural))].join();
    const command = `gantry delete ${types} -l ${projectLabel}=${project.name},${serviceLabel}=${service}${namespaceFlag}`;
    printServerWarning(
      context.io,
      `the service ${service} is no longer in the Compose file, but still in the cluster; to remove it, apply with --prune, or run\n  ${command}`,
    );
  }
}

/** Returns the project's objects, except its claims. Selects by label, so that another project's objects are safe. */
export async function objectsToDelete(context: CommandContext, project: Project): Promise<Located[]> {
  const session = await context.session();
  const live = await listProjectObjects(project, session);
  await warnOfOrphans(context, project, live);
  const claims = live.claims.map(({ object }) => object.metadata.name).join(' ');
  if (claims !== '')
    context.io.err(
      `Volumes are kept. To delete their data: gantry delete pvc ${claims}${session.namespaceFlag ?? ''}\n`,
    );
  const located: Located[] = [];
  for (const {
    resource: { group, version, kind },
    object,
  } of live.defined)
    located.push({
      resource: await session.discovery.ofKind(group ? `${group}/${version}` : version, kind),
      key: object.metadata,
    });
  return located;
}
