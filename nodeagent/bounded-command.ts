/**
 * Runs commands whose output is controlled by a task and may therefore be arbitrarily long. Only the start of
 * the output is retained. A command can be aborted at any time.
 */
import { constants } from 'node:os';
import { messageOf } from '../lib/errors.ts';
import { startInGroup } from '../lib/process-group.ts';
import { toolOptions } from './command.ts';

export interface BoundedOutcome {
  /**
   * The command's exit code, or undefined if the command could not be started or was aborted. If a signal
   * killed the command, the code is 128 plus the signal number, as in a shell.
   */
  exitCode: number | undefined;
  /** The first `maxBytes` of stdout and stderr combined. */
  output: string;
}

export interface BoundedOptions {
  cwd?: string;
  env: NodeJS.ProcessEnv;
  signal: AbortSignal;
  maxBytes: number;
  /** Kills, on abort, what the command has started outside its process group. The group is killed afterwards. */
  kill?: (pid: number) => Promise<void> | void;
}

export async function boundedCommand(
  command: string,
  args: readonly string[],
  { signal, maxBytes, kill, ...options }: BoundedOptions,
): Promise<BoundedOutcome> {
  const { execa } = await import('execa');
  const stop = new AbortController();
  const { child } = startInGroup({ signal: stop.signal, graceMs: 0 }, (group) =>
    execa(command, args, { ...toolOptions, ...options, ...group, stdin: 'ignore', buffer: false }),
  );
  const chunks: Buffer[] = [];
  let bytes = 0;
  const take = (chunk: Buffer): void => {
    if (bytes < maxBytes) chunks.push(chunk.subarray(0, maxBytes - bytes));
    bytes += chunk.length;
  };
  child.stdout.on('data', take);
  child.stderr.on('data', take);
  const end = async (): Promise<void> => {
    if (child.pid === undefined) return;
    await kill?.(child.pid);
    stop.abort();
  };
  const onAbort = (): void => void end();
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  const { exitCode, signal: killedBy, cause } = await child;
  signal.removeEventListener('abort', onAbort);
  if (child.pid === undefined) return { exitCode: undefined, output: messageOf(cause) };
  const output = Buffer.concat(chunks).toString();
  if (signal.aborted) return { exitCode: undefined, output };
  return { exitCode: killedBy ? 128 + constants.signals[killedBy] : exitCode, output };
}
