/** Splits a costly property-based test between two tiers. */
import { type TestOptions, test } from 'vitest';

type SampledTest = (name: string, numRuns: number, body: (numRuns: number) => void) => void;

/**
 * Returns a function that declares two tests: one for the first third of the random inputs, and one with `options`
 * for all of them. The caller passes the tag, because it must appear in the text of the test file.
 */
export function sampledTests(options: TestOptions): SampledTest {
  return (name, numRuns, body) => {
    test(name, () => body(Math.ceil(numRuns / 3)));
    test(`${name} (${numRuns} inputs)`, { ...options }, () => body(numRuns));
  };
}
