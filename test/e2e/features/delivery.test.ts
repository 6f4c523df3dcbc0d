// @module-tag ci
/** Applications and releases on a cluster with one node. */
import { afterAll, beforeAll, expect } from 'vitest';
import { LocalCluster } from '../local-cluster.ts';
import { suiteOn } from '../shared-cluster.ts';
import { applicationsSuite } from './applications.suite.ts';
import { releasesSuite } from './releases.suite.ts';

const cluster = new LocalCluster('delivery');
beforeAll(async () => {
  await cluster.up('--nodes', '1', '--agent-flag', 'task-cidr=auto');
});
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

suiteOn(cluster, 'applications', applicationsSuite);
// This comes last, because it leaves an image policy.
suiteOn(cluster, 'releases', releasesSuite);
