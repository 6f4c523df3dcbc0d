/**
 * A cluster for SDK tests. Tests that need a cluster run against both the fake cluster and the real API
 * server.
 */

import type { Client } from '../../client/client.ts';
import { testCluster } from '../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../lib/clock.ts';
import { FakeCluster } from './fake-cluster.ts';

export interface TestCluster {
  client: Client;
  clock: VirtualClock;
  stop(): Promise<void>;
}

export const clusters: { name: string; make: () => Promise<TestCluster> }[] = [
  {
    name: 'the fake cluster',
    make: async () => {
      const clock = new VirtualClock();
      return { clock, client: new FakeCluster(clock).client, stop: async () => {} };
    },
  },
  { name: 'the API server', make: () => testCluster() },
];
