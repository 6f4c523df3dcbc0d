/** `gantry upgrade` as a function of its flags: what it needs of this machine is found out here. */
import { fileURLToPath } from 'node:url';
import { homeOfFlags } from '../install/machine-home.ts';
import type { UpgradeFlags } from '../options.ts';
import { type UpgradeContext, upgradeCluster } from './upgrade-cluster.ts';

/** Built, this file is one level below dist/; the checkout is above that. */
const own = fileURLToPath(new URL('../..', import.meta.url));

export interface UpgradeCaller extends Pick<UpgradeContext, 'client' | 'ask' | 'clock'> {
  io: UpgradeContext['output'];
}

export function upgrade(flags: UpgradeFlags, { client, ask, clock, io }: UpgradeCaller): Promise<number> {
  return upgradeCluster(flags, { client, ask, clock, output: io, own, home: homeOfFlags(flags) });
}
