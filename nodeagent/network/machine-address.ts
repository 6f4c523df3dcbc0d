/** Finds the address at which tasks reach the machine that they run on. */
import { readFileSync } from 'node:fs';

/** The node of a local cluster is a network namespace. The machine has the first address of its gateway's /24. */
export function machineAddress({
  address,
  sharedMachine,
}: {
  address: string;
  sharedMachine?: boolean;
}): string {
  const routes = sharedMachine ? readFileSync('/proc/self/net/route', 'utf8') : '';
  const [, gateway] = /^\S+\t00000000\t([0-9A-F]{8})\t/m.exec(routes) ?? [];
  return gateway ? [...Buffer.from(gateway, 'hex').reverse().subarray(0, 3), 1].join('.') : address;
}
