/** Lets Helm uninstall the chart of an application, with its hooks for deletion. */
import { memberOf, usesHelm } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { removeObjects } from '../../../controllers/applications/remove-objects.ts';
import { removalContext } from '../prune.ts';
import { prepareHooks } from './chart-hooks.ts';
import { keyIn, runOperation, secretsIn, withManifest } from './helm-operation.ts';
import type { HelmAccess } from './helm-program.ts';
import { changeRevision, hookObjects, listRevisions, objectsIn, releaseOf } from './helm-records.ts';

/** Helm deletes only the objects that the data guards allow. Returns false if the deployer has installed no chart. */
export async function uninstallChart(
  access: HelmAccess,
  application: Application,
  timeoutMs: number,
): Promise<boolean> {
  const last = usesHelm(application) ? (await listRevisions(access)).at(-1) : undefined;
  if (last?.inputs === undefined) return false;
  const record = releaseOf(last);
  const all = objectsIn(record.manifest);
  const removals = await removeObjects(
    { ...removalContext(access), dryRun: true },
    application,
    all.map(memberOf),
  );
  const deletable = new Set(
    removals.flatMap(({ outcome, member: { apiVersion, kind, ...metadata } }) =>
      outcome === 'deleted' ? keyIn(access, { apiVersion, kind, metadata }) : [],
    ),
  );
  const objects = all.filter((object) => deletable.has(keyIn(access, object)));
  const hooks = await prepareHooks(access, hookObjects(record), { operation: 'delete', timeoutMs });
  await withManifest(access, { revision: last, objects }, () =>
    runOperation(access, {
      args: ['uninstall'],
      revision: last.number,
      timeoutMs,
      contents: [...secretsIn([...all, ...hooks]), record.config],
    }),
  ).catch(async (error: unknown) => {
    // Helm leaves the status `uninstalling`, in which it would refuse the commit that corrects the hook.
    await changeRevision(access, last.number, (release) => {
      release.info = record.info;
    });
    throw error;
  });
  return true;
}
