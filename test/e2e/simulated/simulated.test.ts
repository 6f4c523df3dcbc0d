// @module-tag ci
/** Scheduling on a cluster of simulated nodes. */
import { afterAll, beforeAll, expect } from 'vitest';
import { LocalCluster } from '../local-cluster.ts';
import { suiteOn } from '../shared-cluster.ts';
import { manyNodesSuite } from './many-nodes.suite.ts';
import { reservationsSuite } from './reservations.suite.ts';

const cluster = new LocalCluster('simulated');
beforeAll(() => cluster.up('--sim', '2'));
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

suiteOn(cluster, 'reservations', reservationsSuite);
// This comes last, because it adds nodes.
suiteOn(cluster, 'many-nodes', manyNodesSuite);
