/** The record of a run: what happened when, and which guarantee was broken. */
import { format } from 'node:util';
import type { Logger } from '../../../lib/logger.ts';
import { kernel, self } from './kernel.ts';

export class Violation extends Error {
  /** The guarantee, and the check if it has several: `R13 exit code`. */
  readonly rule: string;

  constructor(rule: string, message: string) {
    super(message);
    this.rule = rule;
  }
}

export function violate(rule: string, message: string): void {
  kernel.fail(new Violation(rule, message));
}

export const trace = {
  /** Unset unless the run is traced. */
  lines: undefined as string[] | undefined,
  /** How often each notable thing happened, which shows what the seeds really exercise. */
  counts: {} as Record<string, number>,

  add(text: () => string): void {
    this.lines?.push(`${(kernel.nowMs / 1000).toFixed(3)} ${self().name}: ${text()}`);
  },

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  },
};

function log(fields: { err?: unknown }, message: string): void {
  const { err } = fields;
  trace.add(() => format('%s %j', message, { ...fields, err: err && String(err) }));
  if (err instanceof TypeError || err instanceof RangeError || err instanceof ReferenceError)
    kernel.fail(err);
}

/** The logger of all components. A programming error fails the run even if the component survives it. */
export const logger: Logger = { debug: () => {}, info: log, warn: log, error: log };
