/**
 * `gantry backup` writes the contents of the cluster's store to a file, and `gantry restore` restores from
 * that file. Both go through the API server and work while the cluster is running.
 */
import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { shortHash } from '../../api/kinds/alerts/receiver.ts';
import { readBackup } from '../../api/meta/backup-file.ts';
import { encryptionKeyIdOf } from '../../api/meta/encryption-header.ts';
import { compactTimestamp, keyOf } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { backUpAllClaims, expireSeries, seriesLabel } from '../../operations/volumes/back-up.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { describeResult } from '../volumes/backup.ts';

export interface BackupOptions {
  keep?: string;
  volumes?: boolean;
}

/**
 * Matches the file names that `gantry backup --keep` generates. Sorting these names puts the backups in
 * chronological order. Files with other names are never deleted from the backup directory.
 */
const scheduledName = /^gantry-\d{8}T\d{6}Z\.backup$/;
/** The restore timeout. It is long because restoring a large cluster is slow. */
const restoreDeadlineMs = 600_000;
/** The maximum number of changes that the restore preview lists. */
const maxRows = 200;

export const backup: CommandFunction<BackupOptions> = async (context, [target = ''], { keep, volumes }) => {
  if (keep === undefined) {
    const isComplete = !volumes || (await backUpVolumes(context));
    await save(context, target);
    return isComplete ? 0 : 1;
  }
  const count = Number(keep);
  if (!Number.isSafeInteger(count) || count < 1)
    throw new UsageError(`--keep: expected a positive integer, got ${JSON.stringify(keep)}`);
  await mkdir(target, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    throw new UsageError(`with --keep, ${JSON.stringify(target)} must be a directory: ${messageOf(error)}`);
  });
  const series = shortHash([hostname(), resolve(target)]);
  const isComplete = !volumes || (await backUpVolumes(context, { [seriesLabel]: series }));
  const time = compactTimestamp(context.clock.now());
  await save(context, join(target, `gantry-${time}.backup`));
  const files = (await readdir(target)).filter((name) => scheduledName.test(name)).sort();
  for (const name of files.slice(0, -count)) await rm(join(target, name));
  if (volumes) await expireSeries((await context.session()).client, series, count);
  return isComplete ? 0 : 1;
};

/** Runs before the file is written, so that the file lists these backups. Returns whether all completed. */
async function backUpVolumes(context: CommandContext, labels?: Record<string, string>): Promise<boolean> {
  const { io, clock, signal } = context;
  let failures = 0;
  await backUpAllClaims((await context.session()).client, {
    clock,
    signal,
    labels,
    onResult(claim, result) {
      const isComplete = !(result instanceof Error) && result.status.phase === 'Completed';
      const text = result instanceof Error ? result.message : describeResult(result);
      io[isComplete ? 'out' : 'err'](`${keyOf(claim)}: ${text}\n`);
      if (!isComplete) failures++;
    },
  });
  if (failures > 0) io.err(`Not all claims were backed up: ${failures} failed.\n`);
  return failures === 0;
}

/** Writes the backup atomically, to a file that only its owner can read. */
async function save({ io, session, signal }: CommandContext, file: string): Promise<void> {
  const { client } = await session();
  const draft = `${file}.${process.pid}.tmp`;
  try {
    await pipeToFile(client.stream('/backup', signal), draft, { mode: 0o600, flush: true });
    signal.throwIfAborted();
    const { entries } = await readBackup(await readFile(draft));
    await rename(draft, file);
    io.out(`${file}: ${entries.length} entries\n`);
    const keys = new Set(entries.flatMap(({ value }) => encryptionKeyIdOf(value) ?? []));
    if (keys.size > 0)
      io.out(
        `Secrets in this backup are encrypted with key ${[...keys].join(', ')}, which is not included. You need the key to restore them; export the key with 'gantry key save'\n`,
      );
  } catch (error) {
    await rm(draft, { force: true });
    throw explained(error, dirname(file));
  }
}

function explained(error: unknown, directory: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' ? new UsageError(`directory ${JSON.stringify(directory)} does not exist`) : error;
}

export interface RestoreOptions {
  yes?: boolean;
  withoutSecrets?: boolean;
}

interface Report {
  time: string;
  changes: Change[];
}

interface Change {
  effect: 'put back' | 'change' | 'remove' | 'end';
  kind: string;
  namespace?: string;
  name: string;
}

export const restore: CommandFunction<RestoreOptions> = async (
  context,
  [file = ''],
  { yes, withoutSecrets },
) => {
  const { io, clock } = context;
  const { client } = await context.session();
  const body = await readFile(file).catch((error: unknown) => {
    throw new UsageError(`cannot read the backup file: ${messageOf(error)}`);
  });
  await readBackup(body);
  const call = { method: 'POST', body, contentType: 'application/gzip', deadlineMs: restoreDeadlineMs };
  const path = `/restore?withoutSecrets=${withoutSecrets ?? false}`;
  const plan = (await client.raw(`${path}&dryRun=All`, call)) as Report;
  const since = age(plan.time, clock.now());
  if (plan.changes.length === 0) {
    io.out(`Nothing to restore: the cluster matches the backup taken ${since} ago.\n`);
    return 0;
  }
  io.out(`The backup was taken ${since} ago. Restoring it makes these changes:\n\n${rowsOf(plan.changes)}\n`);
  if (!yes) {
    io.out("Nothing was changed. Run 'gantry restore --yes' to restore the backup.\n");
    return 0;
  }
  await client.raw(path, call);
  io.out('The backup was restored.\n');
  if (plan.changes.some(({ effect, kind }) => effect === 'put back' && kind === 'VolumeBackup'))
    io.out(
      "It includes volume backups. To get the data of lost machines back, run 'gantry remove NODE' for each, and then 'gantry volume restore --lost -A'.\n",
    );
  return 0;
};

function rowsOf(changes: readonly Change[]): string {
  const rows = changes
    .slice(0, maxRows)
    .map(({ effect, kind, namespace, name }) => [
      `  ${effect}`,
      kind,
      namespace === undefined ? name : `${namespace}/${name}`,
    ]);
  const more = changes.length - rows.length;
  return formatTable(rows) + (more > 0 ? `  … and ${more} more\n` : '');
}
