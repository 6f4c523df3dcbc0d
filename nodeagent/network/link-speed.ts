/**
 * Determines the node's network and disk bandwidth capacity, from flags or from the interface's link speed.
 */
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { diskBandwidth, networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { canonicalQuantity, type ResourceList } from '../../api/meta/quantity.ts';
import type { AgentFlags } from '../flags.ts';

/**
 * Returns the network and disk bandwidth to report in the node's capacity. Each value is omitted if it is
 * unknown.
 */
export async function bandwidthCapacity({
  address,
  networkBandwidth: network,
  diskBandwidth: disk,
}: Pick<AgentFlags, 'address' | 'networkBandwidth' | 'diskBandwidth'>): Promise<ResourceList> {
  const offered = network ?? (await linkSpeed(address));
  return {
    ...(offered === undefined ? {} : { [networkBandwidth]: offered }),
    ...(disk === undefined ? {} : { [diskBandwidth]: disk }),
  };
}

/**
 * Returns the link speed, in bits per second, of the network interface that has `address`. Returns undefined
 * if the kernel does not know the speed, as on many virtual machines.
 *
 * The speed is read from sysfs, which may belong to a different network namespace than the agent. There, the
 * same name could mean a different interface. The speed is therefore used only if sysfs shows the expected
 * MAC address.
 */
export async function linkSpeed(
  address: string,
  interfaces = networkInterfaces(),
  directory = '/sys/class/net',
): Promise<string | undefined> {
  for (const [name, addresses = []] of Object.entries(interfaces)) {
    const own = addresses.find((each) => each.address === address);
    if (!own) continue;
    const read = async (file: string): Promise<string> =>
      (await readFile(join(directory, name, file), 'utf8').catch(() => '')).trim();
    const [mac, megabits] = await Promise.all([read('address'), read('speed')]);
    return mac === own.mac && Number(megabits) > 0 ? canonicalQuantity(`${megabits}M`) : undefined;
  }
  return undefined;
}
