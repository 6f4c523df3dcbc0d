/** `gantry volume backup-target` sets up the place where volume backups are stored, and lists or imports them. */
import { readFile } from 'node:fs/promises';
import { directoryPattern } from '../../api/kinds/backups/backup-names.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { messageOf } from '../../lib/errors.ts';
import { parseProxy } from '../../lib/outbound/route.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  markPasswordShown,
  saveTarget,
  type TargetRequest,
  untilChecked,
} from '../../operations/volumes/backup-target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { importContents, printContents } from './target-contents.ts';

interface TargetOptions {
  target: string;
  passwordFile?: string;
  caFile?: string;
  region?: string;
  instanceRole?: boolean;
  proxy?: string;
  list?: boolean;
  import?: boolean;
  allNamespaces?: boolean;
  from?: string;
}

export const setBackupTarget: CommandFunction<TargetOptions> = async (context, [place], options) => {
  checkOptions(place, options);
  const { target: targetName, list, allNamespaces, from: directory } = options;
  if (place !== undefined && !(await setUp(context, place, options))) return 1;
  if (!list && !options.import) return 0;
  const namespace =
    allNamespaces || directory !== undefined ? undefined : (await context.session()).namespace;
  return (list ? printContents : importContents)(context, { targetName, namespace, directory });
};

function checkOptions(place: string | undefined, options: TargetOptions & { namespace?: string }): void {
  const { list, allNamespaces, from, namespace, passwordFile } = options;
  if (list && options.import) throw new UsageError('specify either --list or --import');
  if (!list && !options.import) {
    if (place === undefined)
      throw new UsageError('specify a directory or the URL of a bucket, or --list or --import');
    if (allNamespaces || from !== undefined)
      throw new UsageError('--all-namespaces and --from require --list or --import');
  }
  if (place === undefined && (passwordFile !== undefined || hasBucketOptions(options)))
    throw new UsageError('to change the settings of a target, also specify its directory or URL');
  if (from === undefined) return;
  if (!new RegExp(directoryPattern).test(from))
    throw new UsageError(`--from: expected NAMESPACE.UID as --list shows it, got ${JSON.stringify(from)}`);
  if (allNamespaces || (namespace !== undefined && !from.startsWith(`${namespace}.`)))
    throw new UsageError(`--from ${from} selects namespace ${from.split('.')[0]}; omit -n and -A`);
}

function hasBucketOptions({ region, caFile, instanceRole, proxy }: TargetOptions): boolean {
  return (region ?? caFile ?? instanceRole ?? proxy) !== undefined;
}

/** Saves the BackupTarget and waits for the cluster to check it. Returns whether the target is ready. */
async function setUp(context: CommandContext, place: string, options: TargetOptions): Promise<boolean> {
  const { io, env, clock, signal } = context;
  const { target: name } = options;
  const location = locationOf(place, options);
  const values = {
    password: await contentOf(options.passwordFile, '--password-file'),
    ca: await contentOf(options.caFile, '--ca-file'),
    ...(location.s3 && !options.instanceRole ? keysOf(env) : {}),
    ...proxyValues(options),
  };
  const { client } = await context.session();
  const { secret, newPassword } = await saveTarget(client, { name, location, values }, clock.now());
  const { status } = await untilChecked(client, name, { secret, clock, signal });
  const { status: ready, reason, message } = conditionOf(status.conditions, 'Ready') ?? {};
  // Show a generated password only after it has opened the target's repository, which `repositoryId` proves.
  if (newPassword !== undefined && status.repositoryId) {
    io.out(
      `The backups are encrypted with this password:\n\n  ${newPassword}\n\nStore it outside the cluster now. Without it, nobody can read the backups once the cluster is lost.\n`,
    );
    await markPasswordShown(client, name);
  }
  if (ready === 'True') io.out(`backuptarget/${name} is ready (${message})\n`);
  else if (reason === 'WrongPassword' && newPassword !== undefined)
    io.err(
      `backuptarget/${name} is not ready (${reason}): ${place} already is a backup target\nRun this command again with its password in --password-file.\n`,
    );
  else if (reason === 'WrongPassword' && options.passwordFile !== undefined)
    io.err(
      `backuptarget/${name} is not ready (${reason}): the password in ${options.passwordFile} does not open ${place}\nRun this command again with the password that the target was created with.\n`,
    );
  else
    io.err(
      `backuptarget/${name} is not ready (${reason}): ${message}\nCorrect the cause, and run this command again.\n`,
    );
  return ready === 'True';
}

/** Reads the S3 credentials. New keys without a session token remove the stored token, which is for the old keys. */
function keysOf(env: CommandContext['env']): TargetRequest['values'] {
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: token,
  } = env;
  return { accessKeyId, secretAccessKey, sessionToken: token || (accessKeyId ? null : undefined) };
}

function proxyValues({ proxy }: TargetOptions): TargetRequest['values'] {
  if (proxy === undefined) return {};
  try {
    if (proxy !== '') parseProxy('--proxy', proxy);
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
  return { httpsProxy: proxy || null, httpProxy: proxy || null };
}

function locationOf(place: string, options: TargetOptions): TargetRequest['location'] {
  const { region, instanceRole } = options;
  if (/^https?:\/\//.test(place))
    return {
      s3: {
        url: place,
        ...(region === undefined ? {} : { region }),
        ...(instanceRole ? { instanceRole } : {}),
      },
    };
  if (!place.startsWith('/'))
    throw new UsageError(
      `expected the absolute path of a directory, or the URL of a bucket such as https://s3.example.com/backups, got ${JSON.stringify(place)}`,
    );
  if (hasBucketOptions(options))
    throw new UsageError('--instance-role, --proxy, --region and --ca-file apply only to an S3 target');
  return { directory: { path: place } };
}

async function contentOf(file: string | undefined, flag: string): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const text = await readFile(file).then(decodeLeniently, (error: unknown) => {
    throw new UsageError(`${flag}: ${messageOf(error)}`);
  });
  if (text.trim() === '') throw new UsageError(`${flag}: ${file} is empty`);
  return text.trim();
}
