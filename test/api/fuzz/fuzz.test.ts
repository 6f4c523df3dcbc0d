// @module-tag ci
/**
 * The number of inputs per target: the corpus plus inputs generated from it with a fixed seed. For a longer
 * run, use `npm run fuzz`.
 */
import { describe, expect, test } from 'vitest';
import { fuzz } from './fuzzer.ts';
import { targets } from './targets.ts';

const inputs = 3000;

describe('fuzzed input', () => {
  test.each(targets.map((target) => [target.name, target] as const))(
    'of target %s is either handled correctly or rejected',
    (_name, target) => {
      const { failure } = fuzz(target, { seed: 1, goOn: (tried) => tried < inputs });
      expect(failure && `${JSON.stringify(failure.input)}: ${String(failure.error)}`).toBeUndefined();
    },
  );
});

describe('the fuzzer', () => {
  test('finds a failing input and minimizes it', () => {
    const target = {
      ...targets[0]!,
      check: (input: string) => {
        if (input.includes('!')) throw new Error('found');
      },
    };
    expect(fuzz(target, { seed: 1, goOn: (tried) => tried < inputs }).failure?.input).toBe('!');
  });

  test('generates the same inputs from the same seed', () => {
    const made = (seed: number): string[] => {
      const inputsMade: string[] = [];
      fuzz(
        { ...targets[2]!, check: (input) => void inputsMade.push(input) },
        { seed, goOn: (tried) => tried < 200 },
      );
      return inputsMade;
    };
    expect(made(3)).toEqual(made(3));
    expect(made(3)).not.toEqual(made(4));
  });
});
