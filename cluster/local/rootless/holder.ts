/** Starts the holder: an idle process that keeps the user, mount and network namespaces of a rootless cluster. */
import { once } from 'node:events';
import { ApiError } from '../../../api/meta/api-error.ts';
import { runCommand, toolOptions } from '../../../nodeagent/command.ts';
import { idMaps, ownAccount } from './subordinate-ids.ts';

/** Returns the words that run a command as root of the holder's namespaces. nsenter keeps the command's PID. */
export function enterHolder(pid: number | undefined): string[] {
  return pid === undefined
    ? []
    : ['nsenter', `--target=${pid}`, '--user', '--mount', '--net', '--preserve-credentials'];
}

/**
 * Starts a holder with the command `prefix`, and calls `prepare` with its PID. The holder stays only if `prepare`
 * returns true, so a caller that fails or is killed leaves no process behind.
 */
export async function startHolder(
  prefix: readonly string[],
  prepare: (pid: number) => Promise<boolean>,
): Promise<number> {
  const { execa } = await import('execa');
  const script = 'echo; read -r _ && exec sleep infinity <&- >&- 2>&-';
  const [command = '', ...args] = [...prefix, 'sh', '-c', script];
  const child = execa(command, args, { ...toolOptions, detached: true, cwd: '/' });
  const ended = await Promise.race([child, once(child.stdout, 'data').then(() => undefined)]);
  if (ended) throw new ApiError('ServiceUnavailable', ended.stderr || String(ended.shortMessage));
  try {
    if (await prepare(child.pid!)) child.stdin.write('\n');
    return child.pid!;
  } finally {
    child.stdin.end();
    child.nodeChildProcess.unref();
  }
}

/** Like `startHolder`, in new namespaces that have the user's subordinate IDs. */
export function startNewHolder(prepare: (pid: number) => Promise<boolean>): Promise<number> {
  const maps = Object.entries(idMaps(ownAccount()));
  return startHolder(['unshare', '--user', '--mount', '--net', '--propagation=slave'], async (pid) => {
    await Promise.all(maps.map(([program, map]) => runCommand(program, [String(pid), ...map])));
    return prepare(pid);
  });
}
