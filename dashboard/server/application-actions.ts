/** The actions on an application. A deployer continues after the response, and the page shows its progress. */
import { releaseName } from '../../api/kinds/applications/application-state.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import { requestSync } from '../../operations/apps/requests.ts';
import { rollBackApplication } from '../../operations/apps/roll-back.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import type { ActionRequest } from '../protocol/http.ts';

type Context = Omit<AppAccess, 'name'>;

/** A rollback continues after the browser disconnects, so its wait needs an end. */
const rollbackTimeoutMs = 600_000;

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
  const access = { ...context, ...key };
  const wait = (await readApplication(access)).spec.source ? undefined : { timeoutMs: rollbackTimeoutMs };
  const name = releaseName(await rollBackApplication(access, { to, wait }));
  return wait ? `${target} rolled back to ${name}` : `${target}: rollback to ${name} requested`;
}
