/**
 * `gantry cp`: copies files and directories to or from a task by streaming an archive through `tar` in its
 * container. For a claim, it uses a short-lived task that mounts the claim.
 */

import { lstat } from 'node:fs/promises';
import { basename, join, posix, resolve } from 'node:path';
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { channel, exitCodeOf } from '../../api/meta/streams/stream-channels.ts';
import type { ExecRequest } from '../../api/meta/streams/stream-requests.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { isValidFileName, isWindows, localShellWord } from '../../lib/platform.ts';
import { withProgress } from '../../lib/terminal/progress.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { taskNamed } from '../../operations/objects/task-name.ts';
import { openExec } from '../../operations/tasks/open-exec.ts';
import { claimLocationOf } from '../../operations/volumes/claim-location.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { readOutput, sendInput } from './task-exec.ts';

export interface CopyOptions {
  container?: string;
}

interface Copy {
  context: CommandContext;
  session: Session;
  target: { task: string; container: string | undefined };
  local: string;
  remote: string;
}

export const copy: CommandFunction<CopyOptions> = async (context, args, options) => {
  try {
    const exitCode = await copyFiles(context, args, options);
    if (exitCode === exitCodes.ok || !context.signal.aborted) return exitCode;
  } catch (error) {
    // Ctrl-C closes the stream, which then fails in whichever step was reading it.
    if (!context.signal.aborted) throw error;
  }
  context.io.err('interrupted; the copy is incomplete\n');
  return exitCodes.interrupted;
};

async function copyFiles(
  context: CommandContext,
  args: readonly string[],
  { container }: CopyOptions,
): Promise<number> {
  const places = args.map(parseCopyLocation);
  const [from, to] = places;
  if (!from || !to || places.length > 2 || (from.task === undefined) === (to.task === undefined))
    throw new UsageError(
      'specify a source and a destination; exactly one of them must be TASK:PATH or pvc/NAME:PATH',
    );
  const { task: word = '', path: remote } = from.task === undefined ? to : from;
  const session = await context.session();
  const local = resolve((from.task === undefined ? from : to).path);
  const isWrite = from.task === undefined;
  const transfer = (target: Copy['target'], path: string): Promise<number> =>
    (isWrite ? upload : download)({ context, session, target, local, remote: path });
  if (isWrite) await statOf(local);
  const [, claim] = /^(?:pvc|persistentvolumeclaims?)\/(.*)$/.exec(word) ?? [];
  if (claim === undefined) {
    const argumentsWith = (location: string): string[] =>
      isWrite ? [from.path, location] : [location, to.path];
    await refuseFinishedTask(session, { word, path: remote, container }, argumentsWith);
    return transfer({ task: await taskNamed(word, session), container }, remote);
  }
  if (container !== undefined) throw new UsageError('--container applies only to tasks, not to claims');
  return throughClaim({ context, session }, { claim, path: remote, isWrite }, transfer);
}

/** Throws ApiError Conflict if the task has finished, with the command that reaches the path on its claim. */
async function refuseFinishedTask(
  session: Session,
  wanted: { word: string; path: string; container: string | undefined },
  argumentsWith: (location: string) => string[],
): Promise<void> {
  const { client, namespace, namespaceFlag = '' } = session;
  const task = await taskNamed(wanted.word, session, ['Running', 'Pending', 'Succeeded', 'Failed'])
    .then((name) => client.get(Task, { namespace, name }))
    // The copy itself reports a missing task, and needs no permission to read it.
    .catch(() => undefined);
  if (!task || !isTerminal(task.status.phase)) return;
  const location = claimLocationOf(task, wanted);
  const advice =
    location === undefined
      ? `and ${wanted.path} is not on a claim. Only files on a PersistentVolumeClaim can be copied after a task ends; mount one there and run the task again`
      : `but ${wanted.path} is on a claim; run: gantry cp ${argumentsWith(location).map(localShellWord).join(' ')}${namespaceFlag}`;
  throw new ApiError('Conflict', `task ${task.metadata.name} has finished, ${advice}`);
}

/** The time that the command has after Ctrl-C to delete the task that mounts the claim. */
const cleanUpMs = 5000;

async function throughClaim(
  { context, session }: Pick<Copy, 'context' | 'session'>,
  place: { claim: string; path: string; isWrite: boolean },
  transfer: (target: Copy['target'], path: string) => Promise<number>,
): Promise<number> {
  const { withClaimAccess } = await import('../../operations/volumes/claim-access.ts');
  const { client, namespace } = session;
  const { clock, signal } = context;
  context.setExitTimeout(cleanUpMs);
  const outputOf = async (target: Copy['target'], command: string[]): Promise<string> => {
    const stream = await openExec(session, target, request(command, false));
    let output = '';
    await readOutput(stream, async (_from, bytes) => {
      output += bytes;
    }).finally(() => stream.close());
    return output;
  };
  const whileWaiting = <T>(describe: () => string, work: () => Promise<T>): Promise<T> =>
    withProgress(context, describe, work);
  return withClaimAccess({ ...place, client, namespace, clock, signal, outputOf, whileWaiting }, transfer);
}

/**
 * Parses a `cp` argument: a local path, or TASK:PATH such as `web-0-0:/etc/hosts`. A local path that contains
 * a colon needs a prefix such as `./`. On Windows, a single letter is a drive, so a task with such a name needs
 * its type, as in `job/a:/etc`. Throws UsageError if PATH is empty or invalid.
 */
function parseCopyLocation(text: string): { task?: string; path: string } {
  const [, task, path] = /^((?:[a-z]+\/)?[a-z0-9][a-z0-9.-]*):(.*)$/s.exec(text) ?? [];
  if (task === undefined || (isWindows && /^[a-z]$/.test(task))) return { path: text };
  if (!path || path.includes('\0'))
    throw new UsageError(`missing path in ${JSON.stringify(text)}; expected TASK:PATH`);
  return { task, path };
}

function request(command: string[], stdin: boolean): ExecRequest {
  return { command, stdin, stdout: true, stderr: true, tty: false };
}

async function upload({ context, session, target, local, remote }: Copy): Promise<number> {
  const { packTar } = await import('../../lib/archive/pack.ts');
  const isDirectory = await run(
    context,
    await openExec(session, target, request(['test', '-d', remote], false)),
  );
  const goal = isDirectory === exitCodes.ok ? posix.join(remote, basename(local)) : posix.normalize(remote);
  const command = ['tar', 'xmf', '-', '-C', posix.dirname(goal)];
  const stream = await openExec(session, target, request(command, true));
  const skipped = (message: string): void => context.io.err(`${message}\n`);
  let bytes = 0;
  const archive = counted(packTar(local, posix.basename(goal), skipped), (size) => {
    bytes += size;
  });
  const sent = sendInput(stream, archive).catch((error: unknown) => {
    stream.close();
    throw error;
  });
  const [exitCode] = await withProgress(
    context,
    () => `${formatMebibytes(bytes)} copied`,
    () => Promise.all([run(context, stream), sent]),
  );
  return exitCode === exitCodes.ok ? exitCode : exitCodes.failed;
}

async function* counted(
  chunks: AsyncIterable<Buffer>,
  count: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    yield chunk;
    count(chunk.length);
  }
}

async function download({ context, session, target, local, remote }: Copy): Promise<number> {
  const { extractTar } = await import('../../lib/archive/extract.ts');
  const [directory, name] = [posix.dirname(posix.normalize(remote)), posix.basename(posix.normalize(remote))];
  const into = await lstat(local).catch(() => undefined);
  const to = into?.isDirectory() && name !== '' ? join(local, name) : local;
  if (to !== local && name !== '..' && !isValidFileName(name))
    throw new UsageError(
      `${JSON.stringify(name)} is not a valid name on Windows; add another to the destination`,
    );
  const command = ['tar', 'cf', '-', '-C', directory, `./${name}`];
  const stream = await openExec(session, target, request(command, false));
  const archive = new Archive(context, stream);
  try {
    const onSkip = (message: string): void => context.io.err(`${message}\n`);
    let count = 0;
    const onCount = (now: number): void => {
      count = now;
    };
    await withProgress(
      context,
      () => `${count} files and directories copied`,
      () => extractTar(archive.bytes(), { from: name, to, onSkip, onCount }),
    );
    if (archive.exitCode === undefined)
      throw new ApiError(
        'ServiceUnavailable',
        `the connection to the task was lost after ${count} files and directories were copied; the copy is incomplete`,
      );
    return archive.exitCode === 0 && count > 0 ? exitCodes.ok : exitCodes.failed;
  } finally {
    stream.close();
  }
}

/** Reads the archive that `tar` writes in the container, and records the exit code of `tar`. */
class Archive {
  exitCode: number | undefined;
  readonly #context: CommandContext;
  readonly #stream: ChannelSocket;

  constructor(context: CommandContext, stream: ChannelSocket) {
    this.#context = context;
    this.#stream = stream;
  }

  async *bytes(): AsyncGenerator<Buffer> {
    for await (const { channel: number, payload } of this.#stream.frames()) {
      if (number === channel.stdout) yield payload;
      else if (number === channel.stderr) await this.#context.terminal.write('stderr', payload);
      else if (number === channel.status) this.exitCode = exitCodeOf(payload);
    }
  }
}

async function run({ terminal }: CommandContext, stream: ChannelSocket): Promise<number> {
  try {
    return await readOutput(stream, (_from, bytes) => terminal.write('stderr', bytes));
  } finally {
    stream.close();
  }
}

async function statOf(path: string): Promise<void> {
  await lstat(path).catch((error: unknown) => {
    throw new ApiError('NotFound', `cannot read ${path}`, {}, error);
  });
}
