/**
 * `gantry/testing`: test utilities for programs written with the SDK. Provides an in-process API server, a
 * virtual clock, fault injection, and helpers that wait without sleeping.
 */
import type { TestCluster, TestClusterOptions } from '../../client/testing/test-cluster.ts';
import { testCluster as startTestCluster } from './test-cluster.ts';

export * from '../../client/testing/index.ts';
export type { TestCluster, TestClusterOptions };

/** Starts the production API server on an in-memory store. Call `stop()` at the end of the test. */
export const testCluster: (options?: TestClusterOptions) => Promise<TestCluster> = startTestCluster;
