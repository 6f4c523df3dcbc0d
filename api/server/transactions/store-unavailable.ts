/**
 * Fails queued requests quickly when the store is unresponsive (etcd is down or its disk is stalled). Each
 * store call takes seconds to time out, and a queued request would wait for all earlier calls in turn.
 * Instead, it is rejected as soon as the call ahead of it times out.
 */
import { ApiError, hasReason } from '../../meta/api-error.ts';

/**
 * A request that has been queued for less than this long is still sent to the store after the previous call
 * fails.
 */
export const maxQueuedMs = 1000;

export function isStoreUnavailable(error: unknown): boolean {
  return hasReason(error, 'Timeout', 'ServiceUnavailable');
}

export function notSentError(): ApiError {
  return new ApiError('ServiceUnavailable', 'the store is not responding; the request was not sent to it');
}
