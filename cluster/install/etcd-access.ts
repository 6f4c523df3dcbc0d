/** A connection to etcd for the commands and the supervisor of a server, with the certificate of its member. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { EtcdEndpoints } from '../../api/store/etcd-endpoints.ts';
import type { Clock } from '../../lib/clock.ts';
import type { MachineHome } from './machine-home.ts';

export interface OnMachine {
  home: MachineHome;
  clock: Clock;
}

/** `endpoints`: `host:port`, in the order to try them. */
export async function withEtcd<T>(
  { home, clock }: OnMachine,
  endpoints: readonly string[],
  use: (etcd: EtcdEndpoints) => Promise<T>,
): Promise<T> {
  // The supervisor of a machine without a member never loads gRPC.
  const { EtcdEndpoints } = await import('../../api/store/etcd-endpoints.ts');
  const read = (file: string): Promise<Buffer> => readFile(join(home.storePki, file));
  const [ca, cert, key] = await Promise.all([read('ca.crt'), read('member.crt'), read('member.key')]);
  // gRPC names addresses as it names hosts, of which Node would tell the user.
  process.noDeprecation = true;
  const etcd = new EtcdEndpoints({ endpoints, tls: { ca, cert, key }, clock });
  return use(etcd).finally(() => etcd.close());
}
