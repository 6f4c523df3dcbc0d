/**
 * Fails queued requests quickly when the store is unresponsive, for example when etcd is down or its disk is
 * stalled. Each store call then takes seconds to time out. Without this mechanism, a queued request would
 * wait for every earlier call to time out, one after another. With it, the request is rejected as soon as the
 * call ahead of it times out.
 */
import { ApiError, hasReason } from '../../meta/api-error.ts';

/**
 * Limits how long writes wait behind each other during a store outage. When a store call fails because the
 * store is unavailable, the writes that have waited behind it for at least this long are rejected. Writes
 * that arrived more recently still get their own attempt.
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
