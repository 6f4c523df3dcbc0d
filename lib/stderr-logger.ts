/**
 * The SDK's default logger. It writes warnings and errors to stderr, so that a failing controller is noticed.
 * Pass `silentLogger`, `console` or a pino logger to change this.
 */
import { systemClock } from './clock.ts';
import { ExpectedError } from './errors.ts';
import { ignore, type Logger } from './logger.ts';

export const stderrLogger: Logger = {
  debug: ignore,
  info: ignore,
  warn: (fields, message) => write('warning', fields, message),
  error: (fields, message) => write('error', fields, message),
};

function write(level: string, fields: object, message: string): void {
  const time = new Date(systemClock.now()).toISOString();
  const details = Object.entries(fields).map(([name, value]) => `${name}=${textOf(value)}`);
  process.stderr.write(`${time} ${level}: ${[message, ...details].join(' ')}\n`);
}

function textOf(value: unknown): string {
  if (value instanceof ExpectedError) return JSON.stringify(`${value.reason}: ${value.message}`);
  if (value instanceof Error) return value.stack ?? String(value);
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
