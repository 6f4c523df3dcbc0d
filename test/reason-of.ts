/** Returns the ApiError that `call` throws. Fails if it throws nothing or another kind of error. */
import { ApiError } from '../api/meta/api-error.ts';

export function reasonOf(call: () => unknown): ApiError {
  try {
    call();
  } catch (error) {
    if (error instanceof ApiError) return error;
    throw error;
  }
  throw new Error('it did not throw');
}
