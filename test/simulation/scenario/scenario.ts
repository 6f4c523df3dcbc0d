/** A scenario, its result, and its form as a text file. */

export interface Scenario {
  /** Decides all timing and every random number within the run. */
  seed: number;
  steps: readonly string[];
  isTraced?: boolean;
}

export interface Result {
  failure?: { rule: string; message: string };
  simulatedMs: number;
  /** A hash of the times and objects of all writes. Two runs of a scenario have the same one. */
  digest: string;
  counts: Record<string, number>;
  trace: string[];
}

export function scenarioText({ seed, steps }: Scenario, { failure }: Result): string {
  const comment = failure ? [`# ${failure.rule}: ${failure.message.split('\n')[0]}`] : [];
  return [...comment, `seed ${seed}`, ...steps, ''].join('\n');
}

export function parseScenario(text: string): Scenario {
  const [first = '', ...steps] = text
    .split('\n')
    .map((line) => line.trim().replace(/\s+/g, ' '))
    .filter((line) => line !== '' && !line.startsWith('#'));
  if (!/^seed \d+$/.test(first)) throw new Error(`a scenario starts with "seed NUMBER", not "${first}"`);
  return { seed: Number(first.slice('seed '.length)), steps };
}
