/** Test helpers that advance the virtual clock in small steps until a condition holds. */
import type { VirtualClock } from '../../lib/clock.ts';

export interface UntilOptions {
  /** The timeout in virtual time. Defaults to 60 s. */
  limitMs?: number;
  /** How far to advance the clock between checks. Defaults to 10 ms. */
  stepMs?: number;
}

/**
 * Advances the clock until `condition` returns a truthy value, and returns that value. Throws after
 * `limitMs`.
 */
export async function until<T>(
  clock: VirtualClock,
  condition: () => T | Promise<T>,
  { limitMs = 60_000, stepMs = 10 }: UntilOptions = {},
): Promise<NonNullable<T>> {
  const giveUpMs = clock.monotonicMs() + limitMs;
  for (;;) {
    const held = await condition();
    if (held) return held;
    if (clock.monotonicMs() >= giveUpMs)
      throw new Error(`condition not met within ${limitMs} ms: ${condition}`);
    await clock.advance(stepMs);
  }
}

/**
 * Advances the clock until all `parts` (runtimes, queues) have been idle for `quietMs`, which defaults to 200
 * ms.
 */
export async function settle(
  clock: VirtualClock,
  parts: readonly { readonly idle: boolean }[],
  { quietMs = 200, ...options }: UntilOptions & { quietMs?: number } = {},
): Promise<void> {
  let quietSinceMs = clock.monotonicMs();
  await until(
    clock,
    () => {
      if (!parts.every(({ idle }) => idle)) quietSinceMs = clock.monotonicMs();
      return clock.monotonicMs() - quietSinceMs >= quietMs;
    },
    options,
  );
}
