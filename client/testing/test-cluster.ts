/** A whole API server in the test's process, as programs written with the SDK see it. */
import type { VirtualClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { HttpClient } from '../http-client.ts';
import type { UntilOptions } from './until.ts';

export interface TestCluster {
  clock: VirtualClock;
  random: Random;
  /** As the administrator. */
  client: HttpClient;
  /** As somebody else: `clientAs({ name: 'system:node:n1', groups: ['system:nodes'] })`. */
  clientAs(user: { name: string; groups: readonly string[] }): HttpClient;
  /** What agents do when the containers of these tasks in `default`, or of all, have stopped. */
  endTasks(...names: string[]): Promise<void>;
  until<T>(condition: () => T | Promise<T>, options?: UntilOptions): Promise<NonNullable<T>>;
  /** Moves time until all parts have had nothing to do for a while. */
  settle(parts: readonly { readonly idle: boolean }[]): Promise<void>;
  stop(): Promise<void>;
}

export interface TestClusterOptions {
  clock?: VirtualClock;
  /** Of everything random; default 1. */
  seed?: number;
  /** Of the server; default silent. */
  logger?: Logger;
}
