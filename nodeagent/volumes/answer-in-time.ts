/** A container that is to start, or to end, does not wait long for an API server that is away. */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../lib/clock.ts';

const maxWaitMs = 5000;

/** Throws ApiError Timeout when nobody answers; what was asked goes on unheard. */
export async function answerInTime<T>(clock: Clock, answer: Promise<T>): Promise<T> {
  const answered = new AbortController();
  const late = sleep(clock, maxWaitMs, answered.signal).then(() => {
    throw new ApiError('Timeout', `the API server did not answer within ${maxWaitMs / 1000} s`);
  });
  try {
    return await Promise.race([answer, late]);
  } finally {
    late.catch(() => {});
    answered.abort();
  }
}
