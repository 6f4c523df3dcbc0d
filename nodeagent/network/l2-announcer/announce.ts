/**
 * Announces a load balancer IP on the local network and detects address conflicts, using ARP or NDP. This
 * module does not answer ARP or NDP requests for the IP, because the kernel does that.
 */
import { isIpAddress } from '../../../lib/ip-address.ts';
import { tryCommand } from '../../command.ts';
import { advertise, isAdvertised } from './neighbour-discovery.ts';

/** How many times to send each announcement. It is repeated because a packet may be lost. */
const times = 3;

/**
 * Announces to the local network that the address is now on this machine. Without the announcement, neighbors
 * may cache the address's previous location for minutes. Returns an error message if the announcement could
 * not be sent.
 */
export async function announce(address: string, device: string): Promise<string | undefined> {
  if (isIpAddress(address, 6)) return advertise(address, device, times);
  const { exitCode, stderr } = await tryCommand('busybox', [
    ...['arping', '-q', '-U', '-c', String(times), '-w', String(times)],
    ...['-I', device, '-s', address, address],
  ]);
  return exitCode === undefined ? stderr : undefined;
}

/** Returns whether another machine on the network responds to ARP or NDP requests for the address. */
export async function isAnsweredElsewhere(address: string, device: string): Promise<boolean> {
  if (isIpAddress(address, 6)) return isAdvertised(address, device);
  const ask = ['arping', '-q', '-D', '-f', '-c', '1', '-w', '1', '-I', device, address];
  return (await tryCommand('busybox', ask)).exitCode === 1;
}
