import { expect, test, vi } from 'vitest';
import { ApiError } from '../../api/meta/api-error.ts';
import { throughOutages } from '../../cluster/through-outages.ts';
import { VirtualClock } from '../../lib/clock.ts';

const failing = (reason: ApiError['reason']) => new ApiError(reason, `it failed with ${reason}`);

async function outcomeOf(step: () => Promise<unknown>): Promise<unknown> {
  const clock = new VirtualClock();
  const outcome = throughOutages({ clock, timeoutMs: 5000 }, step).catch(String);
  for (let second = 0; second < 20; second++) await clock.advance(1000);
  return outcome;
}

test('a step is repeated through a short outage', async () => {
  const step = vi
    .fn()
    .mockRejectedValueOnce(failing('Timeout'))
    .mockRejectedValueOnce(failing('ServiceUnavailable'));
  expect(await outcomeOf(step)).toBeUndefined();
  expect(step).toHaveBeenCalledTimes(3);
});

test('a lasting outage is reported at the timeout, and a refusal at once', async () => {
  expect(await outcomeOf(vi.fn().mockRejectedValue(failing('Timeout')))).toContain('with Timeout');
  expect(await outcomeOf(vi.fn().mockRejectedValueOnce(failing('Forbidden')))).toContain('with Forbidden');
});
