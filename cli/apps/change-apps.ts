/** `gantry app create`, `sync`, `rollback` and `delete`. */
import { currentRelease, releaseName } from '../../api/kinds/applications/application-state.ts';
import { isProblem } from '../../api/meta/health.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { AppAccess } from '../../operations/apps/app-access.ts';
import { createApplication } from '../../operations/apps/create-application.ts';
import { deleteApplication } from '../../operations/apps/delete-application.ts';
import { requestSync, type Wait, waitForRequest } from '../../operations/apps/requests.ts';
import { rollBackApplication } from '../../operations/apps/roll-back.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { printServerWarning } from '../output/server-warning.ts';
import { appAccess } from './app-context.ts';

interface WaitOptions {
  wait?: boolean;
  timeout?: string;
}

interface CreateOptions extends WaitOptions {
  git?: string;
  ref?: string;
  path?: string[];
  set?: string[];
  secret?: string;
  interval?: string;
  previews?: string[];
  revertDrift?: boolean;
  serviceAccount?: string;
}

function waitOf({ wait, timeout }: WaitOptions): Wait | undefined {
  const timeoutMs = parseTimeout(timeout);
  return wait === false ? undefined : { timeoutMs };
}

export const createApp: CommandFunction<CreateOptions> = async (context, [name = ''], options) => {
  const { git: url, ref, path: paths, set, secret: secretName, interval, previews: branches } = options;
  if (url === undefined)
    throw new UsageError('--git is required, for example --git https://git.example.com/team/shop.git');
  const wait = waitOf(options);
  const access = await appAccess(context, name);
  await createApplication(access, {
    source: { url, ref, paths, secretName, interval },
    values: set && Object.fromEntries(set.map(parseValue)),
    previews: branches && { branches },
    drift: options.revertDrift ? 'Revert' : undefined,
    serviceAccountName: options.serviceAccount,
  });
  return wait ? syncAndReport(context, access, wait) : 0;
};

function parseValue(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw new UsageError(`--set: expected NAME=VALUE, got ${JSON.stringify(text)}`);
  return [text.slice(0, at), text.slice(at + 1)];
}

export const syncApp: CommandFunction<WaitOptions> = async (context, [name = ''], options) => {
  const wait = waitOf(options);
  const access = await appAccess(context, name);
  if (wait) return syncAndReport(context, access, wait);
  await requestSync(access);
  access.onProgress(`application/${access.name}: sync requested`);
  return 0;
};

async function syncAndReport({ io }: CommandContext, access: AppAccess, wait: Wait): Promise<number> {
  const application = await waitForRequest(access, await requestSync(access), wait);
  const release = currentRelease(application.status)!;
  for (const warning of release.warnings ?? []) printServerWarning(io, warning);
  access.onProgress(
    [`application/${access.name} runs ${releaseName(release)}`, ...(application.status.urls ?? [])].join(
      '\n  ',
    ),
  );
  const health = await healthReader(access.client, access.clock.now())(application);
  if (health && isProblem(health))
    printServerWarning(io, `application/${access.name} is ${health.state}: ${health.message}`);
  return 0;
}

export const rollBackApp: CommandFunction<WaitOptions> = async (context, [name = '', release], options) => {
  if (release !== undefined && !/^\d{1,9}$/.test(release))
    throw new UsageError(
      `expected the number of a release, got ${JSON.stringify(release)}; see 'gantry app history ${name}'`,
    );
  const wait = waitOf(options);
  const access = await appAccess(context, name);
  const target = await rollBackApplication(access, {
    to: release === undefined ? undefined : Number(release),
    wait,
  });
  access.onProgress(
    `application/${access.name} ${wait ? 'rolled' : 'is rolling'} back to ${releaseName(target)}`,
  );
  return 0;
};

export const deleteApp: CommandFunction<WaitOptions> = async (context, [name = ''], { timeout }) => {
  const timeoutMs = parseTimeout(timeout);
  const access = await appAccess(context, name);
  await deleteApplication(access, { timeoutMs });
  access.onProgress(`application/${access.name} deleted`);
  return 0;
};
