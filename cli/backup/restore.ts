/**
 * `gantry restore` previews or performs the restore of a backup file, through the API server of a running cluster.
 * With `--namespace`, it restores only that namespace, and then the data of its claims. The namespace of the
 * kubeconfig's context has no effect.
 */
import { readFile } from 'node:fs/promises';
import { repositoryDirectory } from '../../api/kinds/backups/backup-names.ts';
import { Node, PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { readBackup } from '../../api/meta/backup-file.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { namespaceRestorePath, type RestoreReport, restorePath } from '../../api/meta/restore-report.ts';
import { withQuery } from '../../client/resource-path.ts';
import { messageOf } from '../../lib/errors.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { surveyNodes } from '../../operations/volumes/node-survey.ts';
import {
  type NamespaceVolumesRequest,
  restoreNamespaceVolumes,
  surveyTargets,
  type TargetSurvey,
} from '../../operations/volumes/restored-backups.ts';
import { untilClaimsAreChecked } from '../../operations/volumes/restored-claims.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { claimSourcesText, previewText, withNodeAnswers, withPrunedBackups } from './restore-preview.ts';

export interface RestoreOptions {
  yes?: boolean;
  withoutSecrets?: boolean;
}

/** The restore timeout. It is long because restoring a large cluster is slow. */
const restoreDeadlineMs = 600_000;

export const restore: CommandFunction<RestoreOptions> = async (context, [file = ''], options) => {
  const { yes, withoutSecrets = false, namespace } = options;
  const { io, clock } = context;
  const { client } = await context.session();
  const body = await readFile(file).catch((error: unknown) => {
    throw new UsageError(`cannot read the backup file: ${messageOf(error)}`);
  });
  await readBackup(body);
  const call = { method: 'POST', body, contentType: 'application/gzip', deadlineMs: restoreDeadlineMs };
  const path = namespace === undefined ? restorePath : namespaceRestorePath;
  const send = async (dryRun?: 'All'): Promise<RestoreReport> =>
    (await client.raw(withQuery(path, { name: namespace, withoutSecrets, dryRun }), call)) as RestoreReport;
  const planned = await send('All');
  const nodeSurvey = await surveyNodes(client, planned.volumes ?? []);
  const plan = withNodeAnswers(planned, nodeSurvey);
  const scope =
    namespace === undefined
      ? undefined
      : { namespace, directory: repositoryDirectory({ name: namespace, uid: plan.namespaceUid }) };
  const since = age(plan.time, clock.now());
  if (yes) io.out(printable(previewText(plan, { namespace, since }), io));
  else await preview(context, plan, { scope, since });
  for (const problem of nodeSurvey.problems)
    io.err(printable(`Warning: the preview was not compared with the volumes on ${problem}\n`, io));
  for (const warning of plan.warnings ?? []) io.err(printable(`Warning: ${warning}\n`, io));
  const hasChanges = plan.changes.length > 0;
  if (!yes) {
    if (hasChanges) io.out('Nothing was changed. Run the command again with --yes to restore the backup.\n');
    return 0;
  }
  if (hasChanges) {
    await send();
    io.out(scope ? `The objects of namespace ${namespace} were restored.\n` : 'The backup was restored.\n');
  }
  // Restore the volumes even if no object changed, so that repeating the command resumes an interrupted restore.
  if (scope) return restoreVolumes(context, { ...scope, report: plan });
  if (hasChanges) await reportUnconfirmed(context);
  return 0;
};

type NamespaceScope = Pick<NamespaceVolumesRequest, 'namespace' | 'directory'>;

/** Prints the plan. If it restores claims or VolumeBackups, first checks which backups the backup targets hold. */
async function preview(
  { io, session, clock, signal }: CommandContext,
  plan: RestoreReport,
  { scope, since }: { scope: NamespaceScope | undefined; since: string },
): Promise<void> {
  const { client } = await session();
  const { namespace } = scope ?? {};
  const present = scope ? (await client.list(PersistentVolumeClaim, { namespace })).items : [];
  const claims = [
    ...plan.changes.filter(
      ({ kind, effect }) => scope && kind === PersistentVolumeClaim.kind && effect === 'put back',
    ),
    ...present.filter(({ status }) => status.phase === 'Lost').map(({ metadata }) => metadata),
  ];
  const namespaces = new Set([...claims, ...(plan.volumeBackups ?? [])].map((one) => one.namespace ?? ''));
  const survey: TargetSurvey =
    namespaces.size > 0
      ? await surveyTargets(client, namespaces, { clock, signal })
      : { backups: new Map(), problems: [] };
  const sources = scope
    ? claimSourcesText(
        claims.map(({ name }) => name),
        scope.directory,
        survey,
      )
    : '';
  io.out(printable(previewText(withPrunedBackups(plan, survey), { namespace, since }) + sources, io));
  for (const problem of survey.problems)
    io.err(printable(`Warning: the preview was not compared with every backup target: ${problem}\n`, io));
}

async function restoreVolumes(
  { io, session, clock, signal }: CommandContext,
  scope: NamespaceScope & { report: RestoreReport },
): Promise<number> {
  let failures = 0;
  await restoreNamespaceVolumes((await session()).client, {
    ...scope,
    clock,
    signal,
    onProgress: (text) => io.err(printable(`${text}\n`, io)),
    onResult({ claim, outcome, message }) {
      if (outcome === 'failed') failures++;
      const text = `persistentvolumeclaim/${claim}${outcome === 'failed' ? ' was not restored:' : ''} ${message}\n`;
      io[outcome === 'restored' ? 'out' : 'err'](printable(text, io));
    },
  });
  return failures > 0 ? exitCodes.failed : 0;
}

/** Prints the nodes that have not reported and the claims that are Lost or unconfirmed, with the next steps. */
async function reportUnconfirmed(context: CommandContext): Promise<void> {
  const { io } = context;
  const { client } = await context.session();
  const { lost, unconfirmed } = await untilClaimsAreChecked(client, undefined, context);
  const silent = (await client.list(Node)).items
    .filter(({ status }) => conditionOf(status.conditions, 'Ready')?.status === 'Unknown')
    .map(({ metadata }) => metadata.name);
  if (silent.length > 0)
    io.out(
      `These nodes have not reported, so their tasks are Unknown: ${silent.join(', ')}\nFor each machine that is gone, run 'gantry remove NODE'.\n`,
    );
  if (unconfirmed.length > 0)
    io.out(
      `No node has confirmed the data of these claims: ${unconfirmed.map(({ claim }) => keyOf(claim)).join(', ')}\n`,
    );
  if (lost.length > 0) io.out(`These claims are Lost: ${lost.map(keyOf).join(', ')}\n`);
  if (lost.length + unconfirmed.length > 0)
    io.out(
      'To restore Lost claims from their newest backups, run:\n  gantry volume backup-target --import -A\n  gantry volume restore --lost -A\n',
    );
}
