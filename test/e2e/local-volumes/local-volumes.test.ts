// @module-tag ci
/** Local volumes on a cluster with one node. */

import { afterAll, beforeAll, expect } from 'vitest';
import { LocalCluster } from '../local-cluster.ts';
import { suiteOn } from '../shared-cluster.ts';
import { encryptionSuite } from './encryption.suite.ts';
import { healthSuite } from './health.suite.ts';
import { snapshotsSuite } from './snapshots.suite.ts';
import { volumeSizeSuite } from './volume-size.suite.ts';

const cluster = new LocalCluster('local-volumes');
beforeAll(() => cluster.up('--nodes', '1'));
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

suiteOn(cluster, 'snapshots', snapshotsSuite);
suiteOn(cluster, 'health', healthSuite);
suiteOn(cluster, 'encryption', encryptionSuite);
// This comes last, because it removes the cluster.
suiteOn(cluster, 'volume-size', volumeSizeSuite);
