/**
 * `gantry/testing`: what tests of programs written with the SDK need. A whole API server in the test's process, time
 * that stands still, faults on order, and waiting without sleeping.
 */
import type { TestCluster, TestClusterOptions } from '../../client/testing/test-cluster.ts';
import { testCluster as startTestCluster } from './test-cluster.ts';

export * from '../../client/testing/index.ts';
export type { TestCluster, TestClusterOptions };

/** Starts the production API server on a memory store; `stop()` it at the end of the test. */
export const testCluster: (options?: TestClusterOptions) => Promise<TestCluster> = startTestCluster;
