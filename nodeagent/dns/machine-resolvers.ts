/** Reads the machine's name servers, which can change at any time. */
import { existsSync, readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { isLoopback } from '../../lib/ip-address.ts';
import type { Resolver } from './forwarder.ts';
import { parseResolvConf } from './resolv-conf.ts';

export function machineResolvers(): Resolver[] {
  const file = '/etc/resolv.conf';
  const { nameservers } = parseResolvConf(existsSync(file) ? readFileSync(file, 'utf8') : '');
  return nameservers.map((address) => ({ address, port: 53 }));
}

/** A local cluster's nodes have no route to the machine's loopback or over IPv6, so its supervisor helps with these. */
export function hasUnroutedResolvers(): boolean {
  return machineResolvers().some(({ address }) => !isIPv4(address) || isLoopback(address));
}
