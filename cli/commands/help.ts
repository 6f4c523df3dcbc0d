/** `gantry help`: prints an overview of the commands, or the help of one command. */
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction, CommandRow } from '../command.ts';
import { openSession } from '../context.ts';
import { fullHelp } from '../help.ts';
import { exitCodes } from '../output/failure.ts';
import { globalFlags, runProgram, versionFlag } from '../program.ts';

export function help(rows: readonly CommandRow[]): CommandFunction<{ all?: boolean }> {
  return async (context, words, { all }) => {
    const command = words.join(' ');
    if (all) {
      if (command) throw new UsageError('specify either a command or --all');
      context.io.out(fullHelp(rows, [...globalFlags, versionFlag]));
      return exitCodes.ok;
    }
    const names = rows.flatMap(({ name, aliases = [] }) => [
      name,
      ...aliases.map((alias) => name.replace(/\S+$/, alias)),
    ]);
    if (command && !names.some((name) => `${name} `.startsWith(`${command} `)))
      throw new UsageError(`unknown command '${command}'; 'gantry help --all' lists the commands`);
    return runProgram(rows, [...words, '--help'], { ...context, connect: openSession });
  };
}
