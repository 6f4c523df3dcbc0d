/**
 * Opens direct connections to etcd from a control plane machine, for example to add or remove an etcd member.
 * The connections authenticate with the certificate of this machine's own etcd member.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { EtcdEndpoints } from '../../api/store/etcd-endpoints.ts';
import type { Clock } from '../../lib/clock.ts';
import type { MachineHome } from './machine-home.ts';

export interface OnMachine {
  home: MachineHome;
  clock: Clock;
}

/**
 * Opens an etcd connection, calls `use`, and closes the connection. `endpoints` are `host:port` pairs, tried
 * in order.
 */
export async function withEtcd<T>(
  context: OnMachine,
  endpoints: readonly string[],
  use: (etcd: EtcdEndpoints) => Promise<T>,
): Promise<T> {
  const etcd = await openEtcd(context, endpoints);
  return use(etcd).finally(() => etcd.close());
}

/** Opens an etcd connection that the caller must close. */
export async function openEtcd(
  { home, clock }: OnMachine,
  endpoints: readonly string[],
): Promise<EtcdEndpoints> {
  // Import lazily, so that the supervisor of a machine without an etcd member never loads gRPC.
  const { EtcdEndpoints } = await import('../../api/store/etcd-endpoints.ts');
  const read = (file: string): Promise<Buffer> => readFile(join(home.storePki, file));
  const [ca, cert, key] = await Promise.all([read('ca.crt'), read('member.crt'), read('member.key')]);
  // Suppress Node.js deprecation warnings. The gRPC library passes IP addresses as TLS server names, which
  // Node.js has deprecated.
  process.noDeprecation = true;
  return new EtcdEndpoints({ endpoints, tls: { ca, cert, key }, clock });
}
