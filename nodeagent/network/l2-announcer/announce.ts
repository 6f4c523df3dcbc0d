/** What machines of a link tell each other of an address, beside the answers that the kernel gives (ARP, NDP). */
import { isIpAddress } from '../../../lib/ip-address.ts';
import { tryCommand } from '../../command.ts';
import { advertise, isAdvertised } from './neighbour-discovery.ts';

/** One packet may get lost. */
const times = 3;

/**
 * Tells the link that the address is now here: others may know it by another machine, for minutes. Resolves when all is said; with
 * why nothing could be.
 */
export async function announce(address: string, device: string): Promise<string | undefined> {
  if (isIpAddress(address, 6)) return advertise(address, device, times);
  const { exitCode, stderr } = await tryCommand('busybox', [
    ...['arping', '-q', '-U', '-c', String(times), '-w', String(times)],
    ...['-I', device, '-s', address, address],
  ]);
  return exitCode === undefined ? stderr : undefined;
}

/** Whether another machine answers for it. */
export async function isAnsweredElsewhere(address: string, device: string): Promise<boolean> {
  if (isIpAddress(address, 6)) return isAdvertised(address, device);
  const ask = ['arping', '-q', '-D', '-f', '-c', '1', '-w', '1', '-I', device, address];
  return (await tryCommand('busybox', ask)).exitCode === 1;
}
