/**
 * Creates the logger that every Gantry process uses. It writes JSON lines to standard output. A failed log
 * write never terminates the process. While the disk is full, lines are dropped. When writing works again,
 * the first line reports how many were dropped.
 */
import { fstatSync, writeSync } from 'node:fs';
import { type DestinationStream, type Logger, pino } from 'pino';
import { messageOf } from './errors.ts';
import { ignore } from './logger.ts';

export function processLogger(name: string, fd = 1): Logger {
  if (!fstatSync(fd).isFile()) return pino({ name }, pino.destination(fd).on('error', ignore));
  // Node.js and libraries write warnings to stderr. Gantry's process supervisor redirects stderr to the same
  // log file as stdout, so those writes fail when the disk is full. Ignore such errors, so that a warning
  // cannot crash the process.
  if (fd === 1) process.stderr.on('error', ignore);
  return pino({ name }, fileDestination(name, fd));
}

/**
 * Returns a pino destination that drops lines if writing to the file fails. pino's built-in destination is
 * unsuitable: it throws on ENOSPC, and if that error is handled, it buffers lines without limit.
 */
function fileDestination(name: string, fd: number): DestinationStream {
  let dropped = 0;
  let problem = '';
  const writeAll = (text: string): void => {
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at);
  };
  return {
    write(line) {
      try {
        if (dropped > 0) {
          const notice = {
            level: 40,
            name,
            dropped,
            problem,
            msg: 'log lines were dropped because this log could not be written',
          };
          // Start with a newline, because the previous line may have been only partly written.
          writeAll(`\n${JSON.stringify(notice)}\n`);
          dropped = 0;
        }
        writeAll(line);
      } catch (error) {
        dropped++;
        problem = messageOf(error);
      }
    },
  };
}
