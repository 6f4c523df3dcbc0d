/** `gantry backup` writes the contents of the cluster's store to a file, through the API server of a running cluster. */
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { shortHash } from '../../api/kinds/alerts/receiver.ts';
import { readBackup } from '../../api/meta/backup-file.ts';
import { encryptionKeyIdOf } from '../../api/meta/encryption-header.ts';
import { compactTimestamp, keyOf } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { renameOver } from '../../lib/platform.ts';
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
    await renameOver(draft, file);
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
