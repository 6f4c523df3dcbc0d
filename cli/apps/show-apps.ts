/** `gantry app list`, `history` and `key`. */

import { ageKeySecrets, previewNameAnnotation } from '../../api/kinds/applications/application-names.ts';
import type { Release } from '../../api/kinds/applications/application-shapes.ts';
import {
  currentRelease,
  isGood,
  releaseName,
  shortCommit,
} from '../../api/kinds/applications/application-state.ts';
import { unisolatedWarning } from '../../api/kinds/applications/preview-isolation.ts';
import { Application } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { isWorking } from '../../api/meta/health.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { ensureRecipient } from '../../operations/apps/age-keys.ts';
import { readApplication } from '../../operations/apps/app-access.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import type { CommandFunction } from '../command.ts';
import { allLocalUrls, applicationUrls } from '../output/local-urls.ts';
import { appOrPreviewAccess } from './app-context.ts';

export const listApps: CommandFunction<{ allNamespaces?: boolean }> = async (
  context,
  _args,
  { allNamespaces },
) => {
  const { io, clock } = context;
  const { client, namespace } = await context.session();
  const { items } = await client.list(Application, allNamespaces ? {} : { namespace });
  const readHealth = healthReader(client, clock.now());
  const local = await allLocalUrls(context);
  const rows: string[][] = [];
  const notes: string[] = [];
  for (const item of items) {
    const { metadata, status } = item;
    // With -A, a preview is listed once, below its parent.
    if (allNamespaces && metadata.annotations?.[previewNameAnnotation] !== undefined) continue;
    const unisolated = unisolatedWarning(item.spec);
    if (unisolated) notes.push(`${metadata.name}: ${unisolated}`);
    const previews = (status.previews ?? []).map(async ({ branch, namespace, message }) => ({
      name: `${metadata.name}@${branch}`,
      namespace,
      message,
      application: await client
        .get(Application, { namespace, name: metadata.name })
        .catch(undefinedIf('NotFound', 'Forbidden')),
    }));
    const own = {
      name: metadata.name,
      namespace: metadata.namespace ?? '',
      message: undefined,
      application: item,
    };
    for (const { name, namespace, message, application } of [own, ...(await Promise.all(previews))]) {
      const health =
        application &&
        (await readHealth({ ...application, apiVersion: Application.apiVersion, kind: Application.kind }));
      const { release, drift = [] } = application?.status ?? {};
      const commit = application && currentRelease(application.status)?.commit;
      rows.push([
        name,
        namespace,
        String(release ?? '-'),
        shortCommit(commit ?? '-'),
        health?.state ?? 'Progressing',
        application ? applicationUrls(application, local).join(',') : '',
      ]);
      const why = health ? !isWorking(health) && health.message : message;
      notes.push(
        ...(why ? [`${name}: ${firstLine(why)}`] : []),
        ...drift.map((text) => `${name} has drifted: ${text}`),
      );
    }
  }
  if (rows.length === 0)
    io.err(`No applications found${allNamespaces ? '' : ` in namespace ${namespace}`}.\n`);
  else
    io.out(
      printable(formatTable([['NAME', 'NAMESPACE', 'RELEASE', 'COMMIT', 'HEALTH', 'URLS'], ...rows]), io),
    );
  if (notes.length > 0) io.out(printable(`\n${notes.join('\n')}\n`, io));
  return 0;
};

/** Leaves out the words that announce the lines below, such as those of a log. */
const firstLine = (message: string): string => message.replace(/(; [^;\n]*:)?\n[\s\S]*/, '');

export const appHistory: CommandFunction = async (context, [name = '']) => {
  const { io, clock } = context;
  const { status } = await readApplication(await appOrPreviewAccess(context, name));
  const { releases = [] } = status;
  if (releases.length === 0) {
    io.err(`application/${name} has no release yet; see 'gantry why application/${name}'\n`);
    return 0;
  }
  const rows = releases.map(
    ({ number, commit = '-', phase, time, author = '-', subject, restores, template = '', values = {} }) => [
      `${number}${number === status.release ? '*' : ''}`,
      shortCommit(commit),
      phase,
      age(time, clock.now()),
      author,
      restores === undefined
        ? (subject ??
          [
            template,
            ...Object.entries(values).flatMap(([key, value]) => (value ? `${key}=${value}` : [])),
          ].join(' '))
        : `rollback to release ${restores}`,
    ],
  );
  const details = releases.flatMap((release: Release) => [
    ...(release.message && !isGood(release) ? [`\n${releaseName(release)}: ${release.message}\n`] : []),
    ...(release === releases.at(-1) ? (release.warnings ?? []).map((text) => `\nWarning: ${text}\n`) : []),
  ]);
  io.out(
    printable(
      formatTable([['RELEASE', 'COMMIT', 'RESULT', 'AGE', 'AUTHOR', 'SUBJECT'], ...rows]) + details.join(''),
      io,
    ),
  );
  return 0;
};

export const appKey: CommandFunction<{ previews?: boolean }> = async (context, _args, { previews }) => {
  const { client, namespace } = await context.session();
  context.io.out(
    `${await ensureRecipient(client, { namespace, name: ageKeySecrets[previews ? 'previews' : 'own'] })}\n`,
  );
  return 0;
};
