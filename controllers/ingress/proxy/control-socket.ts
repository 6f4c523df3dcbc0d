/** Talks to HAProxy over its sockets: one connection for each group of commands, which it ends. */
import { createConnection } from 'node:net';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';

export type Ask = (socket: string, command: string) => Promise<string>;

const timeoutMs = 10_000;
/** HAProxy reads a line into a buffer of 16 KiB. */
const maxLineBytes = 12_000;

/** What it answers. Throws ApiError ServiceUnavailable when nobody listens or answers. */
export function askWith(clock: Clock): Ask {
  return (path, command) =>
    new Promise((resolve, reject) => {
      const socket = createConnection({ path });
      const parts: Buffer[] = [];
      const fail = (why: string): void => {
        socket.destroy();
        reject(new ApiError('ServiceUnavailable', `HAProxy at ${path}: ${why}`));
      };
      const timer = clock.after(timeoutMs, () => fail('no answer'));
      socket.on('error', ({ message }) => fail(message));
      socket.on('data', (part) => parts.push(part));
      socket.on('close', () => {
        timer.cancel();
        resolve(Buffer.concat(parts).toString().trim());
      });
      socket.on('connect', () => socket.end(`${command}\n`));
    });
}

/** As few lines as there can be; what brings a text with it has one of its own. */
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

const wellDone =
  /^(New server registered\.|Server deleted\.|New empty certificate store .*|Transaction (created|updated) for certificate .*|Committing .*|Inserting certificate .*|Success!|\.*)$/;

/** The first line that says that something was not done. */
export function complaintIn(answer: string): string | undefined {
  return answer.split('\n').find((line) => !wellDone.test(line.trim()));
}
