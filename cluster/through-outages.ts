/** Lets the commands that set up a cluster use their whole timeout. */
import { hasReason } from '../api/meta/api-error.ts';
import type { Clock } from '../lib/clock.ts';
import { poll } from '../lib/poll.ts';

/**
 * Repeats an idempotent step until the timeout while the API server or etcd does not answer. A cluster that has just
 * been ready can still pause, for example when a returning member causes an election.
 */
export async function throughOutages<T>(
  { clock, timeoutMs }: { clock: Clock; timeoutMs: number },
  step: () => Promise<T>,
): Promise<T> {
  const attempt = async (isLast: boolean): Promise<[T] | undefined> => {
    try {
      return [await step()];
    } catch (error) {
      if (isLast || !hasReason(error, 'ServiceUnavailable', 'Timeout')) throw error;
      return undefined;
    }
  };
  return (await poll(attempt, { clock, intervalMs: 200, timeoutMs }))![0];
}
