/**
 * Builds the table of `gantry get volumes`: the size, usage, place, health and last backup of each
 * PersistentVolumeClaim. It does not use PersistentVolumes, because tenants cannot read them.
 */

import { names } from '../../api/kinds/names.ts';
import type { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { sizeLimitAnnotation, usageText, volumeNodeAnnotation } from '../../api/kinds/storage/volume-size.ts';
import type { Health } from '../../api/meta/health.ts';
import { humanDuration } from '../../lib/duration.ts';
import type { Discovery } from '../objects/discovery.ts';
import type { HealthReader } from '../objects/health-reader.ts';
import type { Table, TableColumn, TableRow } from '../objects/table-source.ts';

/**
 * If the arguments of `gantry get` name the type `volumes`, returns the same arguments for claims. A custom
 * resource of that name takes precedence.
 */
export async function claimArguments(
  args: readonly string[],
  discovery: Discovery,
): Promise<string[] | undefined> {
  const type = /(?<=^|,)volumes?(?=[/,]|$)/;
  const namesType = (arg: string, at: number): boolean => (at === 0 || arg.includes('/')) && type.test(arg);
  if (!args.some(namesType)) return undefined;
  if ((await discovery.all()).some(({ plural }) => plural === 'volumes')) return undefined;
  return args.map((arg, at) =>
    namesType(arg, at) ? arg.replace(type, names.PersistentVolumeClaim.plural) : arg,
  );
}

/** The HEALTH column's words for some reasons of a claim's health. Other reasons are shown as they are. */
const healthWords = new Map([
  ['Bound', 'Healthy'],
  ['VolumeAlmostFull', 'AlmostFull'],
  ['CopiesMissing', 'Degraded'],
]);

interface RowFacts {
  nowMs: number;
  health: Health | undefined;
}

function healthCell(claim: PersistentVolumeClaim, { health }: RowFacts): string {
  if (claim.metadata.deletionTimestamp !== undefined) return 'Terminating';
  const { reason = '' } = health ?? {};
  return healthWords.get(reason) ?? reason;
}

function lastBackupOf({ metadata }: PersistentVolumeClaim, { nowMs }: RowFacts): string | undefined {
  const timeMs = Date.parse(metadata.annotations?.['gantry.dev/last-backup'] ?? '');
  return Number.isNaN(timeMs) ? undefined : `${humanDuration(Math.max(0, nowMs - timeMs))} ago`;
}

const columns: Record<string, (claim: PersistentVolumeClaim, facts: RowFacts) => string | undefined> = {
  Name: ({ metadata }) => metadata.name,
  Class: ({ spec }) => spec.storageClassName,
  Size: ({ spec, status }) => (status.capacity ?? spec.resources.requests)['storage'],
  Used: usageText,
  Limit: ({ metadata }) => metadata.annotations?.[sizeLimitAnnotation],
  Nodes: ({ metadata: { annotations = {} } }) =>
    annotations['gantry.dev/replicas'] ?? annotations[volumeNodeAnnotation],
  Health: healthCell,
  'Last Backup': lastBackupOf,
};

export const volumeColumns: TableColumn[] = Object.keys(columns).map((name) => ({
  name,
  type: 'string',
  ...(name === 'Name' ? { format: 'name' } : {}),
}));

/** Converts the row of a claim, which must contain the whole object. */
export async function volumeRow(
  { object }: TableRow,
  readHealth: HealthReader,
  nowMs: number,
): Promise<TableRow> {
  const facts = { nowMs, health: await readHealth(object) };
  const cells = Object.values(columns).map(
    (cell) => cell(object as PersistentVolumeClaim, facts) || '<none>',
  );
  return { object, cells };
}

export async function volumeTable(claims: Table, readHealth: HealthReader, nowMs: number): Promise<Table> {
  const rows: TableRow[] = [];
  for (const row of claims.rows) rows.push(await volumeRow(row, readHealth, nowMs));
  return { ...claims, columns: volumeColumns, rows };
}
