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
 * Returns true if `--output` is `json`, and false if the flag is unset. Throws UsageError for any other
 * value. This is for commands whose only alternative output format is JSON.
 */
export function wantsJson(output: string | undefined): boolean {
  if (output !== undefined && output !== 'json')
    throw new UsageError(`unknown output format ${JSON.stringify(output)}: expected json`);
  return output === 'json';
}
