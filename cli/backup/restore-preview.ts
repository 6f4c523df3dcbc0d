/** Formats what a restore would change, together with what the nodes and the backup targets hold. Pure functions. */
import { keyOf } from '../../api/meta/object-meta.ts';
import type { RestoreChange, RestoreReport } from '../../api/meta/restore-report.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { NodeSurvey } from '../../operations/volumes/node-survey.ts';
import type { TargetSurvey } from '../../operations/volumes/restored-backups.ts';

/** The maximum number of rows for objects that are put back without a note. All other changes are listed in full. */
const maxPlainRows = 200;

export function previewText(
  { changes, exceptions = [] }: RestoreReport,
  { namespace, since }: { namespace: string | undefined; since: string },
): string {
  const subject = namespace === undefined ? 'the cluster' : `namespace ${namespace}`;
  const what = namespace === undefined ? 'it' : `only ${subject}`;
  const matches = exceptions.length === 0 ? 'matches' : 'otherwise matches';
  const main =
    changes.length === 0
      ? `Nothing to restore: ${subject} ${matches} the backup taken ${since} ago.\n`
      : `The backup was taken ${since} ago. Restoring ${what} makes these changes:\n\n${rowsOf(changes)}\n`;
  return exceptions.length === 0
    ? main
    : `${main}These objects are not reset to the backup:\n\n${rowsOf(exceptions)}\n`;
}

function rowsOf(changes: readonly RestoreChange[]): string {
  let plainRows = 0;
  const shown = changes.filter(
    ({ effect, detail }) => effect !== 'put back' || detail || ++plainRows <= maxPlainRows,
  );
  const rows = shown.map(({ effect, kind, detail, ...metadata }) => [
    `  ${effect}`,
    kind,
    keyOf({ metadata }),
    ...(detail === undefined ? [] : [detail]),
  ]);
  const more = changes.length - shown.length;
  return formatTable(rows) + (more > 0 ? `  … and ${more} more objects are put back\n` : '');
}

/** Adds notes to the report's volumes and claims that say whether their nodes still have the data. */
export function withNodeAnswers(report: RestoreReport, { paths }: NodeSurvey): RestoreReport {
  const ofVolumes = new Map<string, string>();
  const ofClaims = new Map<string, string>();
  for (const { name, node, path, claim } of report.volumes ?? []) {
    const isHeld = paths.get(node)?.has(path);
    if (isHeld === undefined) continue;
    if (!isHeld) ofVolumes.set(name, `node ${node} does not have its data`);
    if (claim !== undefined)
      ofClaims.set(
        claim,
        isHeld
          ? `node ${node} has its volume, with the data that is there now`
          : `node ${node} does not have its data; the claim is Lost until it is restored from a volume backup`,
      );
  }
  const changes = report.changes.map((change) => {
    const { kind, name, detail } = change;
    // Replace the API server's note on a claim, which only says that the claim's node has not confirmed the data.
    if (kind === 'PersistentVolumeClaim')
      return { ...change, detail: ofClaims.get(keyOf({ metadata: change })) ?? detail };
    const answer = kind === 'PersistentVolume' ? ofVolumes.get(name) : undefined;
    return answer === undefined ? change : { ...change, detail: detail ? `${answer}; ${detail}` : answer };
  });
  return { ...report, changes };
}

/** Returns the report with a note on each VolumeBackup whose data its target no longer holds. */
export function withPrunedBackups(report: RestoreReport, { backups }: TargetSurvey): RestoreReport {
  const tags = new Map([...backups].map(([target, held]) => [target, new Set(held.map(({ tag }) => tag))]));
  const pruned = new Map(
    (report.volumeBackups ?? [])
      .filter(({ targetName, tag }) => tags.get(targetName)?.has(tag) === false)
      .map((backup) => [keyOf({ metadata: backup }), backup.targetName]),
  );
  const changes = report.changes.map((change) => {
    const target = change.kind === 'VolumeBackup' ? pruned.get(keyOf({ metadata: change })) : undefined;
    return target === undefined
      ? change
      : { ...change, detail: `target ${target} no longer holds its data, so it becomes Missing` };
  });
  return { ...report, changes };
}

/** Formats a table of the backup from which each of `claims` would be restored if it became Lost. */
export function claimSourcesText(claims: readonly string[], directory: string, survey: TargetSurvey): string {
  if (claims.length === 0) return '';
  const held = [...survey.backups]
    .flatMap(([target, backups]) => backups.map((backup) => ({ ...backup, target })))
    .filter((backup) => backup.directory === directory)
    .sort((left, right) => right.startTime.localeCompare(left.startTime));
  const rows = claims.map((claim) => {
    const newest = held.find(({ claimName }) => claimName === claim);
    return [`  ${claim}`, newest ? `${newest.startTime}, in target ${newest.target}` : 'no backup was found'];
  });
  return `A claim whose node does not have its data is restored from its newest backup:\n\n${formatTable(rows)}\n`;
}
