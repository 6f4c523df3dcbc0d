import { afterAll, beforeAll, beforeEach } from 'vitest';
import { OfflineCluster } from './offline-cluster.ts';

/** An offline cluster that lives as long as the tests of a suite. */
export class IsolatedCluster extends OfflineCluster {
  /** Registers the hooks that start the cluster with these flags of `gantry up`, and remove it. */
  constructor(name: string, flags: () => string[]) {
    super(name);
    beforeAll(() => this.create(flags()));
    beforeEach(({ onTestFailed }) => onTestFailed(() => this.printPods()));
    afterAll(() => this.remove());
  }
}
