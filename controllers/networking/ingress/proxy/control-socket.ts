/**
 * Sends commands to HAProxy's control sockets. Each batch of commands uses its own connection, which HAProxy
 * closes after responding.
 */
import { createConnection } from 'node:net';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Clock } from '../../../../lib/clock.ts';

export type SendCommand = (socket: string, command: string) => Promise<string>;

const timeoutMs = 10_000;
/**
 * The maximum length of one line of commands sent to HAProxy's control socket. It is well below the size of
 * HAProxy's 16 KiB buffer.
 */
const maxLineBytes = 12_000;

/**
 * Returns a function that sends a command and returns HAProxy's response. That function throws ApiError
 * ServiceUnavailable if the connection fails or times out.
 */
export function createCommandSender(clock: Clock): SendCommand {
  return (path, command) =>
    new Promise((resolve, reject) => {
      const socket = createConnection({ path });
      const parts: Buffer[] = [];
      const fail = (why: string): void => {
        socket.destroy();
        reject(new ApiError('ServiceUnavailable', `HAProxy at ${path}: ${why}`));
      };
      const timer = clock.after(timeoutMs, () => fail('timed out waiting for a response'));
      socket.on('error', ({ message }) => fail(message));
      socket.on('data', (part: Buffer) => parts.push(part));
      socket.on('close', () => {
        timer.cancel();
        resolve(Buffer.concat(parts).toString().trim());
      });
      socket.on('connect', () => socket.end(`${command}\n`));
    });
}

/**
 * Batches commands for HAProxy's runtime API by joining them with `;`. This saves round trips, because each
 * resulting line is sent over a new connection. A command with a multi-line payload (marked by `<<`) is never
 * joined with others.
 */
export function linesOf(commands: readonly string[]): string[] {
  const lines: string[] = [];
  let open: string | undefined;
  for (const command of commands) {
    const hasText = command.includes('<<');
    if (open !== undefined && !hasText && open.length + command.length < maxLineBytes) {
      lines[lines.length - 1] = open = `${open};${command}`;
      continue;
    }
    lines.push(command);
    open = hasText ? undefined : command;
  }
  return lines;
}

const successPattern =
  /^(New server registered\.|Server deleted\.|New empty certificate store .*|Transaction (created|updated) for certificate .*|Committing .*|Inserting certificate .*|Success!|\.*)$/;

/** Returns the first line of HAProxy's response that is not a known success message. */
export function firstErrorLine(response: string): string | undefined {
  return response.split('\n').find((line) => !successPattern.test(line.trim()));
}
