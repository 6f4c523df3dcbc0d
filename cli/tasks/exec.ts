/** `gantry exec`: runs a command in a container of a running task, and exits with the command's exit code. */

import { UsageError } from '../../lib/usage-error.ts';
import { taskNamed } from '../../operations/objects/task-name.ts';
import { openExec } from '../../operations/tasks/open-exec.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { runInTerminal, type StreamOptions } from './task-exec.ts';

export const exec: CommandFunction<StreamOptions> = async (context, [word = '', ...command], options) => {
  if (command.length === 0) throw new UsageError('specify a command to run: gantry exec TASK -- COMMAND');
  const { terminal, io } = context;
  const stdin = options.stdin === true;
  const tty = options.tty === true && terminal.isInteractive;
  if (options.tty && !tty) io.err('Unable to use a TTY: input is not a terminal\n');
  const session = await context.session();
  const target = { task: await taskNamed(word, session), container: options.container };
  const stream = await openExec(session, target, { command, stdin, tty, stdout: true, stderr: !tty });
  try {
    const exitCode = await runInTerminal(context, stream, { tty, input: stdin ? terminal.input : undefined });
    if (exitCode !== exitCodes.ok) io.err(`command terminated with exit code ${exitCode}\n`);
    return exitCode;
  } catch (error) {
    if (context.signal.aborted) return exitCodes.ok;
    throw error;
  }
};
