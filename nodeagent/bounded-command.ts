/**
 * Runs commands whose output belongs to somebody else, a task: only its beginning is kept, and the command
 * can be ended at any time.
 */
import { constants } from 'node:os';
import { messageOf } from '../lib/errors.ts';
import { toolOptions } from './command.ts';

export interface BoundedOutcome {
  /** Undefined when the command could not be run, or was ended; 128 and more for a signal, as a shell tells it. */
  exitCode: number | undefined;
  /** The beginning of both its outputs. */
  output: string;
}

export interface BoundedOptions {
  cwd?: string;
  env: NodeJS.ProcessEnv;
  detached?: boolean;
  signal: AbortSignal;
  maxBytes: number;
  /** Ends the command; by default its process is killed. */
  kill?: (pid: number) => Promise<void> | void;
}

export async function boundedCommand(
  command: string,
  args: readonly string[],
  { signal, maxBytes, kill, ...options }: BoundedOptions,
): Promise<BoundedOutcome> {
  const { execa } = await import('execa');
  const child = execa(command, args, { ...toolOptions, ...options, stdin: 'ignore', buffer: false });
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
    child.kill('SIGKILL');
    // Its children may hold the pipes open indefinitely.
    child.stdout.destroy();
    child.stderr.destroy();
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
