/**
 * Fails queued requests quickly when the store is unresponsive, for example when etcd is down or its disk is
 * stalled. Each store call then takes seconds to time out. Without this mechanism, a queued request would
 * wait for every earlier call to time out, one after another. With it, the request is rejected as soon as the
 * call ahead of it times out.
 */
import { ApiError, hasReason } from '../../meta/api-error.ts';

/**
 * The longest time that a request may have spent in a queue and still be sent to an unresponsive store. When
 * a store call times out, queued requests that have waited longer than this are rejected immediately.
 */
export const maxQueuedMs = 1000;

export function isStoreUnavailable(error: unknown): boolean {
  return hasReason(error, 'Timeout', 'ServiceUnavailable');
}

export function notSentError(): ApiError {
  return new ApiError(
    'ServiceUnavailable',
    "the API server's storage backend is not responding; the request was not sent to it and is safe to retry",
  );
}
