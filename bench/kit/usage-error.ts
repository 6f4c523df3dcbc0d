/** A mistake in a benchmark's arguments, which bench/run.ts prints without a stack trace. */
export class UsageError extends Error {}

/** Returns whether the error is a UsageError, or comes from `parseArgs`. */
export function isUsageError(error: unknown): error is Error {
  if (error instanceof UsageError) return true;
  return error instanceof Error && 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS');
}
