// @module-tag ci
/** Kubernetes' clients and kinds on a cluster with two nodes. */
import { afterAll, beforeAll, expect } from 'vitest';
import { LocalCluster } from '../local-cluster.ts';
import { suiteOn } from '../shared-cluster.ts';
import { kubectlSuite } from './kubectl.suite.ts';
import { podsSuite } from './pods.suite.ts';
import { streamsSuite } from './streams.suite.ts';
import { workloadsSuite } from './workloads.suite.ts';

const cluster = new LocalCluster('kubernetes');
beforeAll(() => cluster.up('--nodes', '2'));
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

suiteOn(cluster, 'pods', podsSuite);
suiteOn(cluster, 'kubectl', kubectlSuite);
suiteOn(cluster, 'streams', streamsSuite);
// This comes last, because it leaves a node cordoned and pods in kube-system.
suiteOn(cluster, 'workloads', workloadsSuite);
