/** `gantry exec`: runs a command in a container of a running task, and exits with the command's exit code. */

import { UsageError } from '../../lib/usage-error.ts';
import { taskNamed } from '../../operations/objects/task-name.ts';
import { openExec } from '../../operations/tasks/open-exec.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes, failureText } from '../output/failure.ts';
import { enterRawMode, readOutput, sendInput } from './task-exec.ts';

export interface ExecOptions {
  container?: string;
  stdin?: boolean;
  tty?: boolean;
}

export const exec: CommandFunction<ExecOptions> = async (context, [word = '', ...command], options) => {
  if (command.length === 0) throw new UsageError('specify a command to run: gantry exec TASK -- COMMAND');
  const { terminal, io } = context;
  const stdin = options.stdin === true;
  const tty = options.tty === true && terminal.isInteractive;
  if (options.tty && !tty) io.err('Unable to use a TTY: input is not a terminal\n');
  const session = await context.session();
  const target = { task: await taskNamed(word, session), container: options.container };
  const stream = await openExec(session, target, { command, stdin, tty, stdout: true, stderr: !tty });
  const restore = tty ? enterRawMode(terminal, stream) : () => {};
  try {
    // Do not await `sendInput`, because reading from the terminal may never finish. The read is abandoned
    // when the exec stream closes.
    if (stdin)
      sendInput(stream, terminal.input).catch((error: unknown) => {
        io.err(`error: cannot read standard input: ${failureText(error)}\n`);
        stream.close();
      });
    const exitCode = await readOutput(stream, terminal.write);
    if (exitCode !== exitCodes.ok) io.err(`command terminated with exit code ${exitCode}\n`);
    return exitCode;
  } catch (error) {
    if (context.signal.aborted) return exitCodes.ok;
    throw error;
  } finally {
    restore();
    stream.close();
  }
};
