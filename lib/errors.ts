/** Error helpers that do not depend on the API's error types. */

/** An anticipated failure, such as an `ApiError`. Logs show its reason and message, and leave out the stack. */
export abstract class ExpectedError extends Error {
  abstract readonly reason: string;
  /** The minimum delay before a retry, from Retry-After. */
  abstract readonly retryAfterMs: number;
}

/** Returns the message of a caught value, which need not be an Error. */
export function messageOf(error: unknown): string {
  // When connecting to every address of a host fails, Node.js throws an AggregateError with an empty message,
  // so join the messages of its errors.
  if (error instanceof AggregateError && error.message === '')
    return [...new Set(error.errors.map(messageOf))].join('; ');
  return error instanceof Error ? error.message : String(error);
}
