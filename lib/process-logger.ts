/**
 * The logger of every Gantry process: JSON lines on standard output. A log that cannot be written never ends the
 * process. Lines are dropped while the disk is full, and the first line afterwards says how many.
 */
import { fstatSync, writeSync } from 'node:fs';
import { type DestinationStream, type Logger, pino } from 'pino';
import { messageOf } from './errors.ts';
import { ignore } from './logger.ts';

export function processLogger(name: string, fd = 1): Logger {
  if (!fstatSync(fd).isFile()) return pino({ name }, pino.destination(fd).on('error', ignore));
  // Ignore write errors on stderr too. Node.js and libraries print warnings there, and the supervisor
  // redirects it to the same log file.
  if (fd === 1) process.stderr.on('error', ignore);
  return pino({ name }, fileDestination(name, fd));
}

/** pino's own destination throws on ENOSPC, and buffers without limit when the error is handled. */
function fileDestination(name: string, fd: number): DestinationStream {
  let dropped = 0;
  let problem = '';
  const writeAll = (text: string): void => {
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length; ) at += writeSync(fd, bytes, at);
  };
  return {
    write(line) {
      try {
        if (dropped > 0) {
          const notice = { level: 40, name, dropped, problem, msg: 'log lines were dropped' };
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
