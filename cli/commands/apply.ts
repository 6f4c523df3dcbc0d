/** `gantry apply`: creates objects from manifests, or updates existing objects with a three-way merge. */

import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { applyManifestObjects } from '../../operations/apply/apply-group.ts';
import { type Applied, type ApplySettings, applyManager } from '../../operations/apply/apply-objects.ts';
import type { AppliedObject } from '../../operations/apply/decide-rollback.ts';
import { JobOrder } from '../../operations/apply/job-order.ts';
import type { Manifest } from '../../operations/apply/manifest.ts';
import { type DesiredObject, desiredObjects } from '../../operations/apply/manifest-objects.ts';
import { ServerDryRun } from '../../operations/apply/server-dry-run.ts';
import { serverSideManager } from '../../operations/apply/server-side-apply.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { dryRunSuffix, parseDryRun, type WriteOptions, writeParameters } from '../manifests/dry-run.ts';
import { manifestClient } from '../manifests/manifest-client.ts';
import type { FileOptions } from '../manifests/manifest-files.ts';
import { reportedInWaves } from '../manifests/reported-in-waves.ts';
import { type ConvertedSources, writeManifests } from '../manifests/source-manifests.ts';
import { type PrintResult, severalReported } from '../output/failure.ts';
import { parseOutputFormat, printObjects } from '../output/output-format.ts';
import { printServerWarning } from '../output/server-warning.ts';
import type { GlobalOptions } from '../session.ts';

export interface ApplyOptions extends FileOptions, WriteOptions {
  output?: string;
  atomic?: boolean;
  prune?: boolean;
  wait?: boolean;
  rollback?: boolean;
  timeout?: string;
  serverSide?: boolean;
  forceConflicts?: boolean;
  fieldManager?: string;
}

export const apply: CommandFunction<ApplyOptions> = (context, _args, options) => applyFiles(context, options);

/** Applies the files, as a release of an application if they form one. Returns the exit code. */
export function applyFiles(
  context: CommandContext,
  options: ApplyOptions & GlobalOptions & { sources?: ConvertedSources },
): Promise<number> {
  return writeManifests(context, options, async (manifests, application) => {
    const apply = (given = manifests): Promise<number> => applyManifests(context, given, options);
    if (!application && options.prune)
      throw new UsageError(
        '--prune deletes what an application no longer has; name the application with --project-name',
      );
    if (!application) return apply();
    const { applyAsApplication } = await import('../apps/apply-as-application.ts');
    return applyAsApplication(context, { ...application, manifests, options, apply });
  });
}

/** Applies the manifests, prints the results, and returns the exit code. */
async function applyManifests(
  context: CommandContext,
  manifests: readonly Manifest[],
  options: ApplyOptions & GlobalOptions,
): Promise<number> {
  const { clock, io, signal } = context;
  const session = await context.session();
  const order = new JobOrder(await desiredObjects(manifests, session, options));
  const wanted = order.objects;
  const dryRun = parseDryRun(options.dryRun);
  const format = parseOutputFormat(options.output);
  const rollsBack = options.atomic && options.rollback !== false;
  // Loaded first, so that the import does not count towards the timeout.
  const follow =
    options.wait &&
    (rollsBack
      ? (await import('../jobs/follow-release.ts')).followRelease
      : (await import('../jobs/follow-applied.ts')).followApplied);
  const deadlineMs = clock.monotonicMs() + parseTimeout(options.timeout);
  const applied: AppliedObject[] = [];
  const client = manifestClient(session, wanted, io);
  const onWait = (job: string): void => io.err(`job/${job}: waiting for the previous run to finish\n`);
  const settings = { ...settingsOf(options), rerunWait: { clock, signal, deadlineMs, onWait } };
  for (const warning of await order.missingDependencies(client)) printServerWarning(io, warning);
  // The objects of a transaction cannot depend on each other, so its dry run needs no special handling.
  const serverDryRun = dryRun === 'server' && !options.atomic && new ServerDryRun(client, settings);
  const applyGroup = async (group: readonly DesiredObject[]): Promise<PrintResult> => {
    const results = serverDryRun
      ? [await serverDryRun.apply(group[0]!)]
      : await applyManifestObjects({ client, clock }, group, settings);
    return () => {
      for (const [index, result] of results.entries()) {
        const { resource } = group[index]!;
        applied.push({ ...result, resource });
        if (format.type === 'table') printApplied(context, resource, result, dryRunSuffix(dryRun));
      }
    };
  };
  const code = options.atomic
    ? await severalReported(context, [wanted], applyGroup, 1)
    : await reportedInWaves(context, wanted, {
        placeOf: ({ resource, object }) => ({ resource, key: object.metadata }),
        act: (one) => order.afterDependencies(one, () => applyGroup([one])),
      });
  if (format.type !== 'table' && applied.length > 0)
    await printObjects(io, applied, { format, single: applied.length === 1 });
  if (!follow || dryRun !== 'none') return code;
  const outcome = Math.max(code, await follow(context, client, { applied, deadlineMs }));
  if (outcome === 0 && format.type === 'table')
    await (await import('../output/local-urls.ts')).printLocalUrls(
      context,
      applied.map(({ object }) => object),
    );
  return outcome;
}

function settingsOf(options: ApplyOptions): ApplySettings {
  const { serverSide, forceConflicts = false, fieldManager } = options;
  if (forceConflicts && !serverSide) throw new UsageError('--force-conflicts requires --server-side');
  return {
    parameters: writeParameters(options, fieldManager ?? applyManager),
    clientDryRun: parseDryRun(options.dryRun) === 'client',
    ...(serverSide
      ? { serverSide: { fieldManager: fieldManager ?? serverSideManager, force: forceConflicts } }
      : {}),
  };
}

function printApplied(
  { io }: CommandContext,
  resource: DesiredObject['resource'],
  { verb, object, warning }: Applied,
  suffix: string,
): void {
  const name = shownName(resource, object.metadata.name);
  if (warning) io.err(`Warning: ${name}: ${warning}\n`);
  io.out(`${name} ${verb}${suffix}\n`);
}
