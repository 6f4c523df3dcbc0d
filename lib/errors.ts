/** Error helpers that do not depend on the API's error types. */

/** An anticipated failure, such as an `ApiError`. Logs show its reason and message, and leave out the stack. */
export abstract class ExpectedError extends Error {
  abstract readonly reason: string;
  /** The minimum delay before a retry, from Retry-After. */
  abstract readonly retryAfterMs: number;
}

/** Returns the message of a caught value, which need not be an Error. */
export function messageOf(error: unknown): string {
  // Node.js throws an AggregateError with an empty message when it cannot connect to any address of a host.
  // In that case, join the messages of the individual errors.
  if (error instanceof AggregateError && error.message === '')
    return [...new Set(error.errors.map(messageOf))].join('; ');
  return error instanceof Error ? error.message : String(error);
}

/** Returns whether a caught value is an error of Node.js or the operating system with one of the codes. */
export function hasCode(error: unknown, ...codes: string[]): boolean {
  return codes.includes((error as { code?: string } | null | undefined)?.code ?? '');
}

/** Returns a `catch` handler that turns an error with one of the codes into undefined, and rethrows others. */
export function undefinedIfCode(...codes: string[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasCode(error, ...codes)) throw error;
  };
}

/** Returns a `catch` handler that gives `fallback` if a path does not exist, or for one of the further codes. */
export function ifMissing<T>(fallback: T, ...codes: string[]): (error: unknown) => T {
  return (error) => {
    if (!hasCode(error, 'ENOENT', 'ENOTDIR', ...codes)) throw error;
    return fallback;
  };
}

/** Returns the result of a synchronous function, or undefined if the function throws. */
export function tryOrUndefined<T>(compute: () => T): T | undefined {
  try {
    return compute();
  } catch {
    return undefined;
  }
}

/** Returns the first line of an error's message. Parsers quote their input on the following lines. */
export const firstLineOf = (error: unknown): string => messageOf(error).split('\n', 1)[0]!;
