/** Repeats a step of a copy after a network failure or a server error. */
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import { doublingInterval, poll } from '../../../lib/poll.ts';

export interface Retrying {
  signal: AbortSignal;
  onOutput: (line: string) => void;
  clock?: Clock;
}

const maxAttempts = 5;

/** Throws the error of the last attempt. */
export async function withRetries<T>(
  { signal, onOutput, clock = systemClock }: Retrying,
  step: () => Promise<T>,
): Promise<T> {
  let attempts = 0;
  const attempt = async (): Promise<{ result: T } | undefined> => {
    signal.throwIfAborted();
    try {
      return { result: await step() };
    } catch (error) {
      signal.throwIfAborted();
      if (!isTransient(error) || ++attempts === maxAttempts) throw error;
      onOutput(`Retrying: ${messageOf(error)}`);
      return undefined;
    }
  };
  return (await poll(attempt, { clock, signal, intervalMs: doublingInterval(500, 4000) }))!.result;
}

function isTransient(error: unknown): boolean {
  if (error instanceof ApiError) return error.reason === 'ServiceUnavailable';
  return !hasCode(error, 'ENOSPC', 'EDQUOT', 'EACCES', 'EROFS');
}
