/** `gantry volume backup-target --list` and `--import` show and import the backups that a target holds. */
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { importBackups } from '../../operations/volumes/import-backups.ts';
import { listTarget, type TargetSelection } from '../../operations/volumes/target-contents.ts';
import type { CommandContext } from '../command.ts';

export async function printContents(context: CommandContext, selection: TargetSelection): Promise<number> {
  const { io, clock, signal } = context;
  const { client } = await context.session();
  const { backups, problems } = await listTarget(client, selection, { clock, signal });
  const rows = backups.map(({ directory, claimName, startTime, restoreBytes, name }) => [
    directory,
    claimName,
    startTime,
    restoreBytes === undefined ? '<unknown>' : formatMebibytes(restoreBytes),
    name ?? '<unknown>',
  ]);
  if (rows.length > 0) io.out(formatTable([['DIRECTORY', 'CLAIM', 'TIME', 'SIZE', 'NAME'], ...rows]));
  else if (problems.length === 0) io.err(noBackups(selection));
  return reported(problems, context);
}

export async function importContents(context: CommandContext, selection: TargetSelection): Promise<number> {
  const { io, clock, signal } = context;
  const { client } = await context.session();
  const onProgress = (text: string): void => io.err(`${text}\n`);
  const { imported, known, problems } = await importBackups(client, selection, { clock, signal, onProgress });
  if (imported.length + known + problems.length === 0) {
    io.err(noBackups(selection));
    return 1;
  }
  for (const { metadata } of imported)
    io.out(`volumebackup/${metadata.name} imported into namespace ${metadata.namespace}\n`);
  io.out(`${imported.length} imported, ${known} already known\n`);
  if (imported.length > 0) io.out("Restore a claim with 'gantry volume restore -n NAMESPACE CLAIM'.\n");
  return reported(problems, context);
}

function noBackups({ targetName, namespace, directory }: TargetSelection): string {
  const where = directory ?? (namespace && `namespace ${namespace}`);
  return where === undefined
    ? `Backup target "${targetName}" holds no backups. If it should, check its location with 'gantry get backuptargets'.\n`
    : `Backup target "${targetName}" holds no backups of ${where}. To list those of all namespaces, use --list -A.\n`;
}

function reported(problems: readonly string[], { io }: CommandContext): number {
  for (const problem of problems) io.err(`${problem}\n`);
  return problems.length > 0 ? 1 : 0;
}
