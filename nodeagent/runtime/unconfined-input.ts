/**
 * Gives a process of the `unconfined` driver a standard input to which clients can attach. The input is a FIFO in the
 * container's directory, so the process does not depend on the agent that started it.
 */
import { join } from 'node:path';
import { shellQuoted } from '../../lib/shell-quote.ts';
import { runCommand } from '../command.ts';
import type { ContainerSpec } from './runtime.ts';

const fifosIn = (directory: string): [input: string, relay: string] => [
  join(directory, 'stdin'),
  join(directory, 'stdin-relay'),
];

export async function createInput(directory: string): Promise<void> {
  await runCommand('sh', [
    '-c',
    'for each; do [ -p "$each" ] || mkfifo "$each" || exit; done',
    'sh',
    ...fifosIn(directory),
  ]);
}

/**
 * Returns two shell commands: `before` opens the process's input, and `after` cleans up once it has exited.
 * `signals` names the signals that the whole process group may get, and that must not end the input.
 */
export function inputCommands(
  stdin: ContainerSpec['stdin'],
  { directory, signals }: { directory: string; signals: string },
): { before: string; after: string } {
  const [input, relay] = fifosIn(directory).map(shellQuoted);
  if (stdin === undefined) return { before: 'exec </dev/null', after: '' };
  // Open the FIFO for writing too, so that the process never reads end-of-file when a client detaches.
  if (stdin === 'open') return { before: `exec <>${input}`, after: '' };
  // Opening a FIFO waits for its first writer. `cat` does that waiting, so that the process can start at once.
  return {
    before: `(trap '' ${signals}; exec /bin/cat ${input} >${relay} 2>/dev/null) & exec <${relay}`,
    after: 'kill -KILL 0',
  };
}

/** Returns a command that copies its own standard input to that of the process. */
export function inputWriter(directory: string): { command: string; args: string[] } {
  return { command: 'sh', args: ['-c', 'exec cat >"$0"', fifosIn(directory)[0]] };
}
