/** Prints the warnings and the JSON result of an operation. */
import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { WarningHandler } from '../../operations/warnings.ts';

export function printWarnings(io: Pick<Output, 'err'>): WarningHandler {
  return (message) => io.err(`warning: ${message}\n`);
}

export function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 4)}\n`;
}

/**
 * Returns whether `--output` is `json`, for commands with no other format. Throws UsageError for any other
 * value.
 */
export function wantsJson(output: string | undefined): boolean {
  if (output !== undefined && output !== 'json')
    throw new UsageError(`unknown output format ${JSON.stringify(output)}: expected json`);
  return output === 'json';
}
