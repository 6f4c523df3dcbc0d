/** Connects the parts of the agent that work with CSI drivers. */
import type { VolumeMounts } from '../volume-mounts.ts';
import { ClaimUpkeep } from './claim-upkeep.ts';
import { CsiMounter } from './csi-mounter.ts';
import { DriverRegistry, type DriverRegistryOptions } from './driver-registry.ts';
import { KubeletPaths } from './kubelet-paths.ts';

export interface NodeCsiOptions extends DriverRegistryOptions {
  /** Returns the node's mounts, which are created after their mounters. */
  mounts: () => VolumeMounts;
}

export class NodeCsi {
  readonly drivers: DriverRegistry;
  readonly mounter: CsiMounter;
  readonly claims: ClaimUpkeep;

  constructor({ mounts, ...options }: NodeCsiOptions) {
    this.drivers = new DriverRegistry(options);
    const parts = { ...options, drivers: this.drivers, paths: new KubeletPaths(options.hostRoot) };
    this.mounter = new CsiMounter({
      ...parts,
      uses: () => mounts().uses,
      onPublished: () => this.claims.wake(),
    });
    this.claims = new ClaimUpkeep({ ...parts, mounter: this.mounter, mounts });
  }

  start(): void {
    this.drivers.start();
    this.claims.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.drivers.stop(), this.claims.stop()]);
  }
}
