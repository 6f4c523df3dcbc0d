/**
 * Builds the host command line that executes a command in a running container. The host process's standard
 * streams are connected to the command.
 */
import { writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import { ociJson } from './config-json.ts';

export interface ExecParams {
  args: string[];
  terminal: boolean;
  /** An empty directory for this command's temporary files. */
  directory: string;
}

export interface ExecCommandLine {
  command: string;
  args: string[];
  /** The file that receives the command's PID once it is running. */
  pidFile: string;
  /** Kills the command. Set if the PID belongs to a sandbox, and means nothing on the node. */
  kill?: (pid: number) => Promise<unknown>;
  /**
   * The path of an error log. If the command cannot be run, the reason is written to this file as JSON lines.
   */
  errorFile: string;
  terminal?: ExecTerminal;
  /**
   * Environment variables for the host process that serves the exec request, such as `runc exec`. They do not
   * reach a command that runs inside a container. That command gets the container's environment.
   */
  env?: Record<string, string>;
  cwd?: string;
}

export interface ExecTerminal {
  /**
   * A file that holds the host path of the exec command's terminal device. The file is written shortly after
   * the command starts.
   */
  file: string;
  /**
   * Passes the initial terminal size to runc, by writing the process configuration that `runc exec` reads.
   * Does nothing for a task that runs as a plain process.
   *
   * The exec command is held at startup, so that there is time to call this method first. The caller then
   * releases the command by writing one line to its file descriptor 3: `<rows> <columns>`, or an empty line
   * if the size is unknown. Closing the descriptor without a line makes the command exit.
   */
  prepare(size: TerminalSize | undefined): void;
}

/** Builds the command line for an exec. Throws ApiError if the node or the container cannot run commands. */
export type PrepareExec = (cid: string, order: ExecParams) => Promise<ExecCommandLine>;

export interface RuntimeExec {
  /** The runtime's program and its state directory. */
  name: string;
  root: string;
  /** A command to put in front of the program, such as one that enters the container's Linux namespaces. */
  wrapper?: readonly string[];
  /** Returns the flags for the PID file and the terminal, if they differ from those of runc. */
  execFlags?: (pidFile: string) => string[];
}

/**
 * Builds the command line of `runc exec`, or of another runtime's `exec`. The user, privileges, environment and
 * working directory come from the container's config.json.
 */
export async function runtimeExec(
  { cid, bundle }: { cid: string; bundle: string },
  { args, terminal, directory }: ExecParams,
  { name, root, wrapper = [], execFlags }: RuntimeExec,
): Promise<ExecCommandLine> {
  const own = await processOf(join(bundle, 'config.json'));
  const env = terminal ? [...own.env.filter((entry) => !entry.startsWith('TERM=')), 'TERM=xterm'] : own.env;
  const [processFile, pidFile, errorFile] = ['process.json', 'pid', 'runc.log'].map((name) =>
    join(directory, name),
  ) as [string, string, string];
  const prepare = (size?: TerminalSize): void => {
    const consoleSize = size && { height: size.rows, width: size.columns };
    // Make the file readable only by its owner, because it contains environment variables, which may hold
    // secrets.
    writeFileSync(processFile, ociJson({ ...own, args, terminal, env, consoleSize }), {
      mode: 0o600,
    });
  };
  const global = ['--root', root, '--log', errorFile, '--log-format', 'json'];
  const flags = execFlags?.(pidFile) ?? ['--pid-file', pidFile, ...(terminal ? ['--tty'] : [])];
  const [command = name, ...words] = [
    ...wrapper,
    name,
    ...global,
    'exec',
    '--process',
    processFile,
    ...flags,
    cid,
  ];
  const line = { command, args: words, pidFile, errorFile };
  if (terminal) return onTerminal(line, { file: join(directory, 'tty'), prepare });
  prepare();
  return line;
}

/**
 * Builds exec command lines for a task that runs as a plain process. Each command runs in its own Unix
 * session, so that it can be killed together with all its child processes.
 */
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
 * Wraps a command line in the `script` program (from bsdutils), which allocates a pseudo-terminal. Node.js
 * cannot allocate one itself. `script` takes its command as a single shell string. To avoid quoting the
 * arguments in that string, they are passed in environment variables.
 */
function onTerminal(
  { command, args, pidFile, errorFile, env = {} }: ExecCommandLine,
  terminal: ExecTerminal,
): ExecCommandLine {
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
    throw new ApiError('Conflict', 'the container no longer exists', {}, error);
  }
}
