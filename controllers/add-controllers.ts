/**
 * Registers controllers without blocking the event loop. Each controller examines every cached object once. With
 * 150,000 tasks, all of them together take longer than the leader has to renew its Lease.
 */
import type { ControllerDefinition } from '../client/controller.ts';
import type { ControllerRuntime } from '../client/runtime.ts';
import { type Clock, sleep } from '../lib/clock.ts';
import { aborted } from '../lib/linked-abort.ts';

const workMs = 500;
/** The pause between batches of controllers. It is long enough for the round trip of a Lease renewal. */
const pauseMs = 50;

export async function addControllers(
  runtime: ControllerRuntime,
  definitions: readonly ControllerDefinition[],
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  // An informer delivers its first list to all handlers at once, and that list can start several controllers. So list
  // all kinds before adding any handler.
  const kinds = new Set(definitions.flatMap(({ resources }) => resources));
  const listed = Promise.all([...kinds].map((kind) => runtime.informer(kind).start().whenSynced()));
  await Promise.race([listed, aborted(signal)]);
  let startMs = clock.monotonicMs();
  for (const definition of definitions) {
    if (signal.aborted) return;
    runtime.add(definition);
    if (clock.monotonicMs() - startMs < workMs) continue;
    await sleep(clock, pauseMs, signal);
    startMs = clock.monotonicMs();
  }
}
