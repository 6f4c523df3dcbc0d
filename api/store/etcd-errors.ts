/**
 * Maps failed etcd calls to ApiError reasons. The mapping depends on two things: the gRPC status code, and
 * whether the request left this process. Unlike the error classes of the etcd3 package, it never depends on
 * the text of the error message.
 */
import { status as grpcStatus } from '@grpc/grpc-js';
import { messageOf } from '../../lib/errors.ts';
import { ApiError, type Reason } from '../meta/api-error.ts';

/** What the client's gRPC interceptor observed about one call to etcd. */
export interface CallRecord {
  /** gRPC status code; undefined when the call never began. */
  code?: number;
  /** Whether the call was assigned a connection. If not, etcd cannot have received it. */
  sent: boolean;
}

/** The gRPC status codes with which etcd definitively rejects a request. */
const rejectionReasons = new Map<number, Reason>([
  [grpcStatus.INVALID_ARGUMENT, 'BadRequest'],
  [grpcStatus.NOT_FOUND, 'NotFound'],
  [grpcStatus.OUT_OF_RANGE, 'Expired'],
  [grpcStatus.RESOURCE_EXHAUSTED, 'InsufficientStorage'],
  [grpcStatus.FAILED_PRECONDITION, 'ServiceUnavailable'],
  [grpcStatus.PERMISSION_DENIED, 'ServiceUnavailable'],
  [grpcStatus.UNAUTHENTICATED, 'ServiceUnavailable'],
  [grpcStatus.UNIMPLEMENTED, 'ServiceUnavailable'],
]);

/**
 * Converts a failed call to an ApiError. `mutates` is true if the call is a write. If the response to a write
 * was lost, the write may or may not have been applied, and the error has the reason Timeout.
 */
export function etcdError(error: unknown, { code, sent }: CallRecord, mutates: boolean): ApiError {
  const text = messageOf(error);
  const refusal = code === undefined ? undefined : rejectionReasons.get(code);
  if (refusal) return new ApiError(refusal, `etcd: ${text}`, {}, error);
  if (!sent) return new ApiError('ServiceUnavailable', `etcd cannot be reached: ${text}`, {}, error);
  if (mutates) {
    return new ApiError(
      'Timeout',
      `no response from etcd, so the write may or may not have been applied: ${text}`,
      {},
      error,
    );
  }
  const reason = code === grpcStatus.DEADLINE_EXCEEDED ? 'Timeout' : 'ServiceUnavailable';
  return new ApiError(reason, `no response from etcd: ${text}`, {}, error);
}

/**
 * Returns whether the call failed because the etcd member was unavailable or did not respond in time. The
 * same call might succeed on another member.
 */
export function isConnectionError({ code }: CallRecord): boolean {
  return code === grpcStatus.UNAVAILABLE || code === grpcStatus.DEADLINE_EXCEEDED;
}
