/**
 * A client for the gRPC health check, `grpc.health.v1.Health/Check`. The gRPC library is loaded on first use.
 *
 *   HealthCheckRequest { string service = 1 }      HealthCheckResponse { enum status = 1 }
 */
import type { ServiceError } from '@grpc/grpc-js';
import { message, readMessage } from '../../api/meta/protobuf-wire.ts';

const statusNames = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'] as const;
export type ServingStatus = (typeof statusNames)[number];

const method = '/grpc.health.v1.Health/Check';
const maxResponseBytes = 1024;

export interface HealthCheckTarget {
  /** The server's address as `host:port`. */
  address: string;
  /** The service to check. An empty string checks the server as a whole. */
  service: string;
}

/** Returns the serving status. Rejects if the check fails or `signal` aborts. */
export async function checkGrpcHealth(
  { address, service }: HealthCheckTarget,
  signal: AbortSignal,
): Promise<ServingStatus> {
  const { Client, credentials, status } = await import('@grpc/grpc-js');
  const client = new Client(address, credentials.createInsecure(), {
    'grpc.max_receive_message_length': maxResponseBytes,
    'grpc.primary_user_agent': 'gantry-probe',
    // Use a fresh connection for each probe.
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
    // By default, grpc-js connects through the proxy in https_proxy or http_proxy.
    'grpc.enable_http_proxy': 0,
  });
  try {
    return await new Promise<ServingStatus>((resolve, reject) => {
      const answer = (error: ServiceError | null, reply?: ServingStatus): void => {
        if (reply !== undefined) resolve(reply);
        else if (error?.code === status.UNIMPLEMENTED)
          reject(
            new Error(
              `the server at ${address} does not implement the gRPC health protocol (grpc.health.v1)`,
            ),
          );
        else reject(new Error(`${error?.details ?? 'no response'} (gRPC code ${error?.code})`));
      };
      const call = client.makeUnaryRequest(method, encodeService, decodeStatus, service, answer);
      signal.addEventListener('abort', () => call.cancel(), { once: true });
      if (signal.aborted) call.cancel();
    });
  } finally {
    client.close();
  }
}

function encodeService(service: string): Buffer {
  return message(service === '' ? [] : [[1, service]]);
}

/**
 * Decodes a HealthCheckResponse, whose only field is the status. An empty message means 0, because protobuf
 * omits default values.
 */
function decodeStatus(bytes: Buffer): ServingStatus {
  const value = readMessage(bytes).find(({ number }) => number === 1)?.value ?? 0n;
  const name = typeof value === 'bigint' ? statusNames[Number(value)] : undefined;
  if (name === undefined) throw new Error('the response is not a valid HealthCheckResponse');
  return name;
}
