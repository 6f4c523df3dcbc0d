/** The timeout for API server requests that block a container from starting or stopping. */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../lib/clock.ts';

const maxWaitMs = 5000;

/**
 * Waits for an API request, and throws ApiError Timeout after five seconds. The request is not cancelled; its
 * result is ignored.
 */
export async function withApiTimeout<T>(clock: Clock, answer: Promise<T>): Promise<T> {
  const answered = new AbortController();
  const late = sleep(clock, maxWaitMs, answered.signal).then(() => {
    throw new ApiError('Timeout', `the API server did not respond within ${maxWaitMs / 1000} s`);
  });
  return Promise.race([answer, late]).finally(() => answered.abort());
}
