/** Parses `--dry-run` and `--validate`, the flags shared by all commands that write objects. */

import type { WriteParameters } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';

/**
 * The dry-run mode. `client` sends no request. With `server`, the server validates the request and responds,
 * but persists nothing.
 */
export type DryRun = 'none' | 'client' | 'server';

export interface WriteOptions {
  /** The value of --dry-run, or true if the flag was given without a value. */
  dryRun?: string | boolean;
  validate?: string | boolean;
}

export function parseDryRun(value: string | boolean | undefined): DryRun {
  if (value === undefined || value === false || value === 'none') return 'none';
  if (value === 'client' || value === 'server') return value;
  throw new UsageError(
    '--dry-run: expected client (send no request) or server (validate without persisting)',
  );
}

export function dryRunSuffix(dryRun: DryRun): string {
  if (dryRun === 'none') return '';
  return dryRun === 'client' ? ' (dry run)' : ' (server dry run)';
}

export function writeParameters(options: WriteOptions, fieldManager: string): WriteParameters {
  return {
    fieldManager,
    fieldValidation: parseValidate(options.validate),
    ...(parseDryRun(options.dryRun) === 'server' ? { dryRun: true } : {}),
  };
}

function parseValidate(value: string | boolean | undefined): 'Strict' | 'Warn' | 'Ignore' {
  if (value === undefined || value === true || value === 'strict' || value === 'true') return 'Strict';
  if (value === 'warn') return 'Warn';
  if (value === false || value === 'ignore' || value === 'false') return 'Ignore';
  throw new UsageError('--validate: expected strict, warn or ignore');
}
