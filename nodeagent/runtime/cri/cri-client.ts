/**
 * A gRPC client for a CRI container engine. It calls the methods in `cri-messages.ts` over one Unix socket
 * connection.
 *
 * Invariant: every failure is an ApiError with the engine's message. Its reason distinguishes a missing
 * object, an unavailable engine and a rejected request.
 */
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import type { Type } from 'protobufjs';
import { ApiError, type Reason } from '../../../api/meta/api-error.ts';
import { systemClock } from '../../../lib/clock.ts';
import { type CriCalls, type CriMethod, criTypes, methods } from './cri-messages.ts';

const reasonOf: Partial<Record<number, Reason>> = {
  [status.NOT_FOUND]: 'NotFound',
  [status.UNAVAILABLE]: 'ServiceUnavailable',
  [status.DEADLINE_EXCEEDED]: 'Timeout',
  [status.CANCELLED]: 'Timeout',
  [status.ALREADY_EXISTS]: 'AlreadyExists',
  [status.INVALID_ARGUMENT]: 'BadRequest',
};
/**
 * The maximum size of a CRI response. When a response holds a command's output, CRI limits stdout and stderr
 * to half of this size each.
 */
const maxResponseBytes = 32 * 1024 ** 2;
const waitForEngineMs = 120_000;

export interface CallOptions {
  /** Cancels the call. The container engine then also stops working on the call. */
  signal?: AbortSignal;
  /** The timeout of the CRI call. Defaults to two minutes. 0 means no timeout. */
  timeoutMs?: number;
}

export class CriClient {
  readonly #client: Client;
  readonly #types = criTypes();

  /** Creates a client for an endpoint such as `unix:///run/containerd/containerd.sock`. */
  constructor(endpoint: string) {
    this.#client = new Client(endpoint, credentials.createInsecure(), {
      'grpc.max_receive_message_length': maxResponseBytes,
      'grpc.primary_user_agent': 'gantry-node',
      // Use short backoffs to reconnect quickly after the engine restarts.
      'grpc.max_reconnect_backoff_ms': 1000,
      'grpc.initial_reconnect_backoff_ms': 50,
      // By default, grpc-js connects through the proxy in https_proxy or http_proxy.
      'grpc.enable_http_proxy': 0,
    });
  }

  call<M extends CriMethod>(
    method: M,
    request: CriCalls[M][0],
    { signal, timeoutMs = waitForEngineMs }: CallOptions = {},
  ): Promise<CriCalls[M][1]> {
    const [service, requestName, responseName] = methods[method];
    const [from, to] = [this.#type(requestName), this.#type(responseName)];
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        `/runtime.v1.${service}Service/${method}`,
        (message: CriCalls[M][0]) => Buffer.from(from.encode(from.fromObject(message)).finish()),
        (bytes: Buffer) => decoded(to, bytes) as CriCalls[M][1],
        request,
        timeoutMs === 0 ? {} : { deadline: systemClock.now() + timeoutMs },
        (error, answer) => {
          signal?.removeEventListener('abort', cancel);
          if (answer === undefined) reject(asApiError(error, method));
          else resolve(answer);
        },
      );
      const cancel = (): void => call.cancel();
      signal?.addEventListener('abort', cancel, { once: true });
      if (signal?.aborted) cancel();
    });
  }

  close(): void {
    this.#client.close();
  }

  #type(name: string): Type {
    return this.#types.lookupType(`runtime.v1.${name}`);
  }
}

function decoded(type: Type, bytes: Buffer): object {
  return type.toObject(type.decode(bytes), { longs: Number, defaults: true });
}

function asApiError(error: ServiceError | null, method: CriMethod): ApiError {
  const reason = reasonOf[error?.code ?? status.UNKNOWN] ?? 'InternalError';
  return new ApiError(
    reason,
    error?.details ?? `the CRI call ${method} to containerd returned neither a result nor error details`,
    {},
    error,
  );
}
