/** `gantry volume backup-target` sets up the place where volume backups are stored. */
import { readFile } from 'node:fs/promises';
import { conditionOf } from '../../api/meta/conditions.ts';
import { messageOf } from '../../lib/errors.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { saveTarget, type TargetRequest, untilChecked } from '../../operations/volumes/backup-target.ts';
import type { CommandFunction } from '../command.ts';

interface TargetOptions {
  target: string;
  passwordFile?: string;
  caFile?: string;
  region?: string;
}

export const setBackupTarget: CommandFunction<TargetOptions> = async (context, [place = ''], options) => {
  const { io, env, clock, signal } = context;
  const { target: name } = options;
  const location = locationOf(place, options);
  const values = {
    password: await contentOf(options.passwordFile, '--password-file'),
    ca: await contentOf(options.caFile, '--ca-file'),
    ...(location.s3
      ? { accessKeyId: env['AWS_ACCESS_KEY_ID'], secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] }
      : {}),
  };
  const { client } = await context.session();
  const { secret, newPassword } = await saveTarget(client, { name, location, values }, clock.now());
  if (newPassword !== undefined)
    io.out(
      `The backups are encrypted with this password:\n\n  ${newPassword}\n\nStore it outside the cluster now. Without it, nobody can read the backups once the cluster is lost.\n`,
    );
  const { status } = await untilChecked(client, name, { secret, clock, signal });
  const { status: ready, reason, message } = conditionOf(status.conditions, 'Ready') ?? {};
  if (ready === 'True') {
    io.out(`backuptarget/${name} is ready (${message})\n`);
    return 0;
  }
  io.err(
    `backuptarget/${name} is not ready (${reason}): ${message}\nCorrect the cause, and run this command again.\n`,
  );
  return 1;
};

function locationOf(place: string, { region, caFile }: TargetOptions): TargetRequest['location'] {
  if (/^https?:\/\//.test(place)) return { s3: { url: place, ...(region === undefined ? {} : { region }) } };
  if (!place.startsWith('/'))
    throw new UsageError(
      `expected the absolute path of a directory, or the URL of a bucket such as https://s3.example.com/backups, got ${JSON.stringify(place)}`,
    );
  if ((region ?? caFile) !== undefined)
    throw new UsageError('--region and --ca-file apply only to an S3 target');
  return { directory: { path: place } };
}

async function contentOf(file: string | undefined, flag: string): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    throw new UsageError(`${flag}: ${messageOf(error)}`);
  });
  if (text.trim() === '') throw new UsageError(`${flag}: ${file} is empty`);
  return text.trim();
}
