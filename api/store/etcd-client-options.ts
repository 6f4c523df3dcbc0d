/** Builds the options of the etcd3 client for one etcd member: its gRPC settings and TLS. */
import { checkServerIdentity } from 'node:tls';
import { Channel, type ClientOptions, credentials } from '@grpc/grpc-js';
import type { IOptions } from 'etcd3';
import { bareHost, familyOf } from '../../lib/ip-address.ts';

export interface EtcdTls {
  ca: Buffer;
  cert?: Buffer;
  key?: Buffer;
}

const channelOptions = {
  // By default, grpc-js connects through the proxy in https_proxy or http_proxy.
  'grpc.enable_http_proxy': 0,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 3_000,
  // Do not send keepalive pings while no call is active, because etcd closes connections that send pings
  // while idle.
  'grpc.keepalive_permit_without_calls': 0,
  'grpc.max_receive_message_length': -1,
  'grpc.max_send_message_length': -1,
  // Reconnect to a recovered member promptly, rather than after gRPC's default backoff of up to two minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.enable_retries': 0,
  // Nothing reads gRPC's per-call statistics.
  'grpc.enable_channelz': 0,
  // With the default of 64 KiB, the watch events of one batch of writes take several round trips.
  'grpc-node.flow_control_window': 4 * 1024 * 1024,
  // Use separate connections for watches, so that a flood of watch events does not delay other calls.
  'grpc.use_local_subchannel_pool': 1,
};

type FaultPolicy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/** Replaces etcd3's retries and circuit breaker, of whose policies it calls only `execute`. */
const callOnce = { execute: async (call: () => unknown) => call() } as FaultPolicy;

/** `endpoint` is the member's `host:port`. */
export function clientOptions(endpoint: string, tls: EtcdTls | undefined): IOptions {
  return {
    hosts: endpoint,
    faultHandling: { host: () => callOnce, global: callOnce },
    grpcOptions: { ...channelOptions, ...(tls && tlsOptions(endpoint, tls)) },
  };
}

/**
 * grpc-js sends an IP address as the TLS server name, which Node.js 25 refuses. The channel therefore sends a
 * placeholder, and checks the certificate against the address. etcd3 has no option for that check.
 */
function tlsOptions(endpoint: string, { ca, cert, key }: EtcdTls): ClientOptions {
  const host = bareHost(endpoint.replace(/:\d+$/, ''));
  const secure = credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
  });
  return {
    ...(familyOf(host) && { 'grpc.ssl_target_name_override': 'etcd' }),
    channelFactoryOverride: (address, _insecure, options) => new Channel(address, secure, options),
  };
}
