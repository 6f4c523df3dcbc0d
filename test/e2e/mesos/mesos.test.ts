// @module-tag ci
/** Frameworks on a cluster with a Mesos master. They share the master's namespace, so each removes its own tasks. */
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { LocalCluster } from '../local-cluster.ts';
import { frameworksSuite } from './frameworks.suite.ts';
import { masterPort, schedulerSuite } from './scheduler.suite.ts';

const cluster = new LocalCluster('mesos');
beforeAll(() => cluster.up('--nodes', '2', '--mesos', `${masterPort}`));
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

describe('scheduler', () => schedulerSuite(cluster));
describe('frameworks', () => frameworksSuite(cluster));
