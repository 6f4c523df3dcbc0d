/** `gantry app create`, `sync`, `rollback` and `delete`. */

import { currentRelease, releaseName, templateOf } from '../../api/kinds/applications/application-state.ts';
import type { Application } from '../../api/kinds/resources.ts';
import { isProblem } from '../../api/meta/health.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import { createApplication } from '../../operations/apps/create-application.ts';
import { deleteApplication } from '../../operations/apps/delete-application.ts';
import { requestSync, type Wait, waitForRequest } from '../../operations/apps/requests.ts';
import { rollBackApplication } from '../../operations/apps/roll-back.ts';
import { parseAssignments } from '../../operations/apps/templates/parameters.ts';
import { createFromTemplate, releaseTemplate } from '../../operations/apps/templates/release-template.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { installForDeployer } from '../images/build-tools.ts';
import { allLocalUrls, applicationUrls, localUrlsOf } from '../output/local-urls.ts';
import { printServerWarning } from '../output/server-warning.ts';
import { appAccess, appOrPreviewAccess } from './app-context.ts';

interface WaitOptions {
  wait?: boolean;
  timeout?: string;
}

interface CreateOptions extends WaitOptions {
  template?: string;
  git?: string;
  ref?: string;
  path?: string[];
  set?: string[];
  secret?: string;
  interval?: string;
  previews?: string[];
  previewSet?: string[];
  revertDrift?: boolean;
  serviceAccount?: string;
}

function waitOf({ wait, timeout }: WaitOptions): Wait | undefined {
  const timeoutMs = parseTimeout(timeout);
  return wait === false ? undefined : { timeoutMs };
}

const gitFlags = {
  git: '--git',
  ref: '--ref',
  path: '--path',
  secret: '--secret',
  interval: '--interval',
  previews: '--previews',
  previewSet: '--preview-set',
  revertDrift: '--revert-drift',
  serviceAccount: '--service-account',
};

export const createApp: CommandFunction<CreateOptions> = async (context, [name = ''], options) => {
  const { git: url, ref, path: paths, set, secret: secretName, interval, previews: branches } = options;
  const { template } = options;
  const wait = waitOf(options);
  const values = parseAssignments(set);
  if (template !== undefined) {
    for (const [option, flag] of Object.entries(gitFlags))
      if (Reflect.get(options, option) !== undefined)
        throw new UsageError(`${flag} cannot be combined with --template`);
    const access = await appAccess(context, name);
    return report(context, access, await createFromTemplate(access, { template, values, wait }));
  }
  if (url === undefined)
    throw new UsageError(
      "--git is required, for example --git https://git.example.com/team/shop.git, or --template with a name from 'gantry app catalog'",
    );
  if (options.previewSet && !branches) throw new UsageError('--preview-set requires --previews');
  const previewValues = options.previewSet && parseAssignments(options.previewSet, '--preview-set');
  const access = await appAccess(context, name);
  const warning = await installForDeployer(context);
  if (warning) context.io.err(`${warning}\n`);
  await createApplication(access, {
    source: { url, ref, paths, secretName, interval },
    values: set && values,
    previews: branches && { branches, values: previewValues },
    drift: options.revertDrift ? 'Revert' : undefined,
    serviceAccountName: options.serviceAccount,
  });
  return wait ? syncAndReport(context, access, wait) : 0;
};

export const syncApp: CommandFunction<WaitOptions & { set?: string[] }> = async (
  context,
  [name = ''],
  options,
) => {
  const wait = waitOf(options);
  const access = await appOrPreviewAccess(context, name);
  const application = await readApplication(access);
  const template = templateOf(application);
  const values = parseAssignments(options.set);
  if (template !== undefined)
    return report(context, access, await releaseTemplate(access, application, { template, values, wait }));
  if (options.set)
    throw new UsageError(
      `--set applies only to an application from a template; change spec.values with 'gantry edit application/${access.name}'`,
    );
  if (wait) return syncAndReport(context, access, wait);
  await requestSync(access);
  access.onProgress(`application/${access.name}: sync requested`);
  return 0;
};

async function syncAndReport(context: CommandContext, access: AppAccess, wait: Wait): Promise<number> {
  return report(context, access, await waitForRequest(access, await requestSync(access), wait));
}

async function report(context: CommandContext, access: AppAccess, application: Application): Promise<number> {
  const { io } = context;
  const release = currentRelease(application.status)!;
  for (const warning of release.warnings ?? []) printServerWarning(io, warning);
  const members = (application.status.objects ?? []).map(({ apiVersion, kind, ...metadata }) => ({
    apiVersion,
    kind,
    metadata,
  }));
  // Wait for the ports of a new Ingress or route.
  await localUrlsOf(context, members);
  const urls = applicationUrls(application, await allLocalUrls(context));
  const verb = release.phase === 'Applied' && release.template ? 'is starting' : 'runs';
  access.onProgress([`application/${access.name} ${verb} ${releaseName(release)}`, ...urls].join('\n  '));
  if (release.notes) access.onProgress(`\n${release.notes}`);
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
  const access = await appOrPreviewAccess(context, name);
  const target = await rollBackApplication(access, {
    to: release === undefined ? undefined : Number(release),
    wait,
  });
  const finished = wait && (await readApplication(access));
  // A rollback without a deployer has printed its warnings already.
  if (finished?.spec.source)
    for (const warning of currentRelease(finished.status)?.warnings ?? [])
      printServerWarning(context.io, warning);
  access.onProgress(
    `application/${access.name} ${wait ? 'rolled' : 'is rolling'} back to ${releaseName(target)}`,
  );
  return 0;
};

export const deleteApp: CommandFunction<WaitOptions & { deleteVolumes?: boolean }> = async (
  context,
  [name = ''],
  { timeout, deleteVolumes },
) => {
  const timeoutMs = parseTimeout(timeout);
  const access = await appAccess(context, name);
  await deleteApplication(access, { timeoutMs, deleteVolumes });
  access.onProgress(`application/${access.name} deleted`);
  return 0;
};
