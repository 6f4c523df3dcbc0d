/**
 * How one more command is run in a running container: the line to execute on the node, whose standard
 * streams are the command's own.
 */
import { writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import type { Runc } from './runc.ts';

export interface ExecOrder {
  args: string[];
  terminal: boolean;
  /** Empty, and of this command alone: for the files it needs. */
  directory: string;
}

export interface ExecLine {
  command: string;
  args: string[];
  /** Holds the pid of the command's process as soon as it runs. */
  pidFile: string;
  /** Says, one JSON object per line, why it could not run. */
  errorFile: string;
  terminal?: ExecTerminal;
  /** For the line itself; a command in a container has the container's. */
  env?: Record<string, string>;
  cwd?: string;
}

export interface ExecTerminal {
  /** Names its device on this node, soon after the command has begun. */
  file: string;
  /**
   * Comes before the command begins, which waits for a line with the same size, `<rows> <columns>` or nothing, on file
   * descriptor 3, and ends without one.
   */
  prepare(size: TerminalSize | undefined): void;
}

/** Throws ApiError when this node, or this container, can run no command. */
export type PrepareExec = (cid: string, order: ExecOrder) => Promise<ExecLine>;

/**
 * With runc: identity, rights, environment and directory are those of the container's own process, whose config.json is
 * in `<bundles>/<cid>`. `enter`: what has to come before runc, to where the container was made.
 */
export function runcExec(
  bundles: string,
  { name, root, enter = [] }: Pick<Runc, 'name' | 'root'> & { enter?: readonly string[] },
): PrepareExec {
  return async (cid, { args, terminal, directory }) => {
    const own = await processOf(join(bundles, cid, 'config.json'));
    const env = terminal ? [...own.env.filter((entry) => !entry.startsWith('TERM=')), 'TERM=xterm'] : own.env;
    const [processFile, pidFile, errorFile] = ['process.json', 'pid', 'runc.log'].map((name) =>
      join(directory, name),
    ) as [string, string, string];
    const prepare = (size?: TerminalSize): void => {
      const consoleSize = size && { height: size.rows, width: size.columns };
      // It holds the environment, and with it perhaps secrets.
      writeFileSync(processFile, JSON.stringify({ ...own, args, terminal, env, consoleSize }), {
        mode: 0o600,
      });
    };
    const global = ['--root', root, '--log', errorFile, '--log-format', 'json'];
    const exec = ['exec', '--process', processFile, '--pid-file', pidFile];
    const [command = name, ...words] = [
      ...enter,
      name,
      ...global,
      ...exec,
      ...(terminal ? ['--tty'] : []),
      cid,
    ];
    const line = { command, args: words, pidFile, errorFile };
    if (terminal) return onTerminal(line, { file: join(directory, 'tty'), prepare });
    prepare();
    return line;
  };
}

/** As a plain process, in the place of another: in a session of its own, by which it can be ended. */
export function plainExec(place: { cwd: string; env: Record<string, string> }): PrepareExec {
  return async (_cid, { args, terminal, directory }) => {
    const [pidFile, errorFile] = [join(directory, 'pid'), join(directory, 'errors')];
    const inPlace = ['sh', '-c', 'echo $$ > "$0"; exec "$@"', pidFile, ...args];
    const line = { pidFile, errorFile, ...place };
    if (!terminal) return { ...line, command: 'setsid', args: inPlace };
    const [command = '', ...words] = inPlace;
    const onIt = { file: join(directory, 'tty'), prepare: () => {} };
    return { ...place, ...onTerminal({ ...line, command, args: words }, onIt) };
  };
}

/**
 * Who wants a terminal must have one itself, and node can make none: `script` (bsdutils) does. It takes a line for a
 * shell, so that line is constant and all it speaks of is in the environment.
 */
function onTerminal(
  { command, args, pidFile, errorFile, env = {} }: ExecLine,
  terminal: ExecTerminal,
): ExecLine {
  const words = [command, ...args];
  const size = 'read -r rows columns <&3 || exit; [ -z "$columns" ] || stty rows "$rows" cols "$columns"';
  const named = words.map((_word, at) => `"$GANTRY_${at}"`).join(' ');
  const line = `${size}; exec 3<&-; tty > "$GANTRY_TTY"; exec ${named}`;
  return {
    command: 'script',
    args: ['--quiet', '--return', '--echo', 'never', '--command', line, '/dev/null'],
    env: {
      ...env,
      GANTRY_TTY: terminal.file,
      ...Object.fromEntries(words.map((word, at) => [`GANTRY_${at}`, word])),
    },
    pidFile,
    errorFile,
    terminal,
  };
}

async function processOf(configFile: string): Promise<{ env: string[] }> {
  try {
    return (JSON.parse(await readFile(configFile, 'utf8')) as { process: { env: string[] } }).process;
  } catch (error) {
    throw new ApiError('Conflict', 'the container is gone', {}, error);
  }
}
