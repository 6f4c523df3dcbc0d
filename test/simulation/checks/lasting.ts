/** Checks for states that are wrong only if they last. */
import { delay, kernel } from '../kernel/kernel.ts';
import { violate } from '../kernel/trace.ts';

/** Fails the run when `find` has returned the same text for longer than `limitMs`. */
export async function forbidLasting(
  rule: string,
  limitMs: number,
  find: () => Iterable<string>,
): Promise<void> {
  for (let since = new Map<string, number>(); ; await delay(10_000)) {
    since = new Map([...find()].map((text) => [text, since.get(text) ?? kernel.nowMs]));
    for (const [text, sinceMs] of since)
      if (kernel.nowMs - sinceMs > limitMs) violate(rule, `${text}, for more than ${limitMs / 1000} s`);
  }
}
