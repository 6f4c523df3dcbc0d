/**
 * Test utilities for programs that use the SDK: a virtual clock, fault injection, and helpers that wait
 * without sleeping.
 */
export { VirtualClock } from '../../lib/clock.ts';
export { silentLogger } from '../../lib/logger.ts';
export { seededRandom } from '../../lib/random.ts';
export { deepFreeze } from './deep-freeze.ts';
export { type Fault, type FaultRule, FaultyClient, SimulatedCrash } from './faulty-client.ts';
export { settle, type UntilOptions, until } from './until.ts';
