/**
 * The messages between the two roles of the MPI helper (see main.ts). Each is one line of JSON on a TCP connection.
 *
 *    worker ──▶ leader    Hello, once
 *    leader ──▶ worker    Launch, for each call of the remote shell
 *    worker ──▶ leader    Exit
 */
import type { Socket } from 'node:net';
import { constants } from 'node:os';
import { tryParseJson } from '../../../lib/json.ts';

/** What the node agent tells the helper. */
export interface MpiSettings {
  addresses: string[];
  leaderPort: number;
  index: number;
  hostname: string;
  slots: number;
}

export interface Message {
  /** In a Hello message, the index of the worker that sends it. */
  member?: number;
  command?: string;
  exitCode?: number;
}

const maxLineLength = 1 << 20;

/** The signals with which a user may stop a member. Without a handler, SIGUSR1 would start the Node.js debugger. */
export const stopSignals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

export function send(socket: Socket, message: Message): void {
  socket.write(`${JSON.stringify(message)}\n`);
}

/** Calls `handle` for each message. Closes the connection if the peer sends anything else. */
export function receive(socket: Socket, handle: (message: Message) => void): void {
  let pending = '';
  socket.on('error', () => socket.destroy());
  socket.setEncoding('utf8').on('data', (text: string) => {
    const lines = (pending + text).split('\n');
    pending = lines.pop() ?? '';
    if (pending.length > maxLineLength) socket.destroy();
    for (const line of lines) {
      const message = parsed(line);
      if (message && !socket.destroyed) handle(message);
      else socket.destroy();
    }
  });
}

function parsed(line: string): Message | undefined {
  const value = tryParseJson(line);
  return typeof value === 'object' && value !== null ? value : undefined;
}

interface Ending {
  exitCode?: number | undefined;
  signal?: keyof typeof constants.signals | undefined;
  /** Why the process could not be started. */
  originalMessage?: string | undefined;
}

/** Returns the exit code that a shell reports for a process. Prints why if the process never started. */
export function exitCodeOf({ exitCode, signal, originalMessage }: Ending): number {
  if (exitCode !== undefined) return exitCode;
  if (signal !== undefined) return 128 + constants.signals[signal];
  process.stderr.write(`gantry-mpi: cannot start the command: ${originalMessage}\n`);
  return 127;
}
