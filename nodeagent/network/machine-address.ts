/** Finds the address at which tasks reach the machine that they run on. */
import { readFileSync } from 'node:fs';

/** The node of a local cluster is a network namespace, whose default route leads to the machine. */
export function machineAddress({
  address,
  sharedMachine,
}: {
  address: string;
  sharedMachine?: boolean;
}): string {
  const routes = sharedMachine ? readFileSync('/proc/self/net/route', 'utf8') : '';
  const [, gateway] = /^\S+\t00000000\t([0-9A-F]{8})\t/m.exec(routes) ?? [];
  return gateway ? Buffer.from(gateway, 'hex').reverse().join('.') : address;
}
