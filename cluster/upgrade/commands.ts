/**
 * Entry point of `gantry upgrade`. Builds the UpgradeContext from the flags and this machine's installation.
 */
import { packageRoot } from '../host/package-root.ts';
import { homeOfFlags } from '../install/machine-home.ts';
import { type UpgradeContext, type UpgradeFlags, upgradeCluster } from './upgrade-cluster.ts';

export interface UpgradeCaller extends Pick<UpgradeContext, 'client' | 'requestAgent' | 'clock'> {
  io: UpgradeContext['output'];
}

export function upgrade(
  flags: UpgradeFlags,
  { client, requestAgent, clock, io }: UpgradeCaller,
): Promise<number> {
  return upgradeCluster(flags, {
    client,
    requestAgent,
    clock,
    output: io,
    own: packageRoot,
    home: homeOfFlags(flags),
  });
}
