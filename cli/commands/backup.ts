/**
 * `gantry backup` writes all that the cluster's store holds to one file, `gantry restore` puts such a file back. Both ask
 * the API server, which does it while the cluster runs.
 */
import { createWriteStream } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { readBackup } from '../../api/meta/backup-file.ts';
import { compactTimestamp } from '../../api/meta/object-meta.ts';
import { sealingKeyOf } from '../../api/meta/sealing-key.ts';
import { messageOf } from '../../lib/errors.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandContext, CommandFunction } from '../command.ts';

export interface BackupOptions {
  keep?: string;
}

/** Names in the order of their times; no other file of the directory is ever removed. */
const scheduledName = /^gantry-\d{8}T\d{6}Z\.backup$/;
/** A large cluster takes its time. */
const restoreDeadlineMs = 600_000;
/** Nobody reads more. */
const maxRows = 200;

export const backup: CommandFunction<BackupOptions> = async (context, [target = ''], { keep }) => {
  if (keep === undefined) {
    await save(context, target);
    return 0;
  }
  const count = Number(keep);
  if (!Number.isSafeInteger(count) || count < 1)
    throw new UsageError(`--keep: want a whole number from 1 on, not ${JSON.stringify(keep)}`);
  await mkdir(target, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    throw new UsageError(`with --keep, ${JSON.stringify(target)} must be a directory: ${messageOf(error)}`);
  });
  const time = compactTimestamp(context.clock.now());
  await save(context, join(target, `gantry-${time}.backup`));
  const files = (await readdir(target)).filter((name) => scheduledName.test(name)).sort();
  for (const name of files.slice(0, -count)) await rm(join(target, name));
  return 0;
};

/** Whole or not at all, and for its owner alone. */
async function save({ io, session, signal }: CommandContext, file: string): Promise<void> {
  const { client } = await session();
  const draft = `${file}.${process.pid}.tmp`;
  try {
    await pipeline(client.stream('/backup', signal), createWriteStream(draft, { mode: 0o600, flush: true }));
    signal.throwIfAborted();
    const { entries } = await readBackup(await readFile(draft));
    await rename(draft, file);
    io.out(`${file}: ${entries.length} entries\n`);
    const keys = new Set(entries.flatMap(({ value }) => sealingKeyOf(value) ?? []));
    if (keys.size > 0)
      io.out(
        `its Secrets open with the key ${[...keys].join(', ')} alone, which is not in it: 'gantry key save'\n`,
      );
  } catch (error) {
    await rm(draft, { force: true });
    throw explained(error, dirname(file));
  }
}

function explained(error: unknown, directory: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' ? new UsageError(`there is no directory ${JSON.stringify(directory)}`) : error;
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
    throw new UsageError(`the file cannot be read: ${messageOf(error)}`);
  });
  await readBackup(body);
  const call = { method: 'POST', body, contentType: 'application/gzip', deadlineMs: restoreDeadlineMs };
  const path = `/restore?withoutSecrets=${withoutSecrets ?? false}`;
  const plan = (await client.raw(`${path}&dryRun=All`, call)) as Report;
  const since = age(plan.time, clock.now());
  if (plan.changes.length === 0) {
    io.out(`The cluster is as it was ${since} ago, when the backup was made.\n`);
    return 0;
  }
  io.out(`The backup was made ${since} ago. To go back to it:\n\n${rowsOf(plan.changes)}\n`);
  if (!yes) {
    io.out("Nothing was changed. 'gantry restore --yes' does it.\n");
    return 0;
  }
  await client.raw(path, call);
  io.out('The backup was put back.\n');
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
