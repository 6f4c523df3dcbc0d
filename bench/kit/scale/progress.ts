/** Reports the progress of a long benchmark on stderr, and waits for its steps. */

import { sleep, systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';

export function progress(text: string): void {
  console.error(`[${Math.round(process.uptime())} s] ${text}`);
}

/** Waits until `count` reaches `wanted`, and returns the seconds that took. Throws if it stops growing. */
export async function reach(
  what: string,
  wanted: number,
  count: () => number | Promise<number>,
): Promise<number> {
  const startMs = performance.now();
  let best = { count: 0, seconds: 0 };
  for (let polls = 1; ; polls++) {
    const now = await Promise.resolve(count()).catch((error: unknown) => {
      progress(`cannot count ${what}: ${messageOf(error)}`);
      return best.count;
    });
    const seconds = (performance.now() - startMs) / 1000;
    if (now >= wanted || polls % 20 === 0) progress(`${what}: ${now} of ${wanted}`);
    if (now >= wanted) return seconds;
    if (now > best.count) best = { count: now, seconds };
    if (seconds - best.seconds > 180)
      throw new Error(`${what}: only ${now} of ${wanted}, and no more for three minutes`);
    await sleep(systemClock, 500);
  }
}
