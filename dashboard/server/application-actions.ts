/** The actions on an application. A deployer continues after the response, and the page shows its progress. */
import { releaseName } from '../../api/kinds/applications/application-state.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import { releaseDirectly, requireNewApplication } from '../../operations/apps/direct-release.ts';
import { requestSync } from '../../operations/apps/requests.ts';
import { rollBackApplication } from '../../operations/apps/roll-back.ts';
import { parseAssignments } from '../../operations/apps/templates/parameters.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import type { ActionRequest } from '../protocol/http.ts';
import { boundedManifests } from './bounded-manifests.ts';
import { createFromGit, type DeployerSetup } from './create-from-git.ts';
import { invalid } from './request-fields.ts';

type Context = Omit<AppAccess, 'name'>;

/** A rollback continues after the browser disconnects, so its wait needs an end. */
const rollbackTimeoutMs = 600_000;

/** Waits neither for the objects, nor for a deployer. */
export async function create(
  context: Context & DeployerSetup,
  { key }: Located,
  { target, template, parameters, manifests, git }: ActionRequest,
): Promise<string> {
  const access = { ...context, ...key, isSharedProcess: true };
  if (git) {
    if ((template ?? parameters ?? manifests) !== undefined)
      throw invalid('git', 'cannot be combined with a template, parameters or manifests');
    await createFromGit(access, git);
  } else if (manifests === undefined) {
    if (template === undefined) throw invalid('template', 'is required unless git or manifests is set');
    const { createFromTemplate } = await import('../../operations/apps/templates/release-template.ts');
    await createFromTemplate(access, { template, values: parseAssignments(parameters) });
  } else {
    if (template ?? parameters)
      throw invalid('manifests', 'cannot be combined with a template or parameters');
    await requireNewApplication(access, undefined);
    await releaseDirectly(access, {
      manifests: boundedManifests(manifests, 'manifests'),
      origin: {},
    });
  }
  return `${target} created`;
}

export async function sync(context: Context, { key }: Located, { target }: ActionRequest): Promise<string> {
  await requestSync({ ...context, ...key });
  return `${target}: sync requested`;
}

/** Without a deployer, this waits for the rollout, because pruning must not take settings from tasks that still run. */
export async function rollBack(
  context: Context,
  { key }: Located,
  { target, release: to }: ActionRequest,
): Promise<string> {
  const access = { ...context, ...key, isSharedProcess: true };
  const wait = (await readApplication(access)).spec.source ? undefined : { timeoutMs: rollbackTimeoutMs };
  const name = releaseName(await rollBackApplication(access, { to, wait }));
  return wait ? `${target} rolled back to ${name}` : `${target}: rollback to ${name} requested`;
}
