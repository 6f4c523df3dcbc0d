/** Reads the counters that bundle.ts adds, and compares the work for an input with that for ten times the input. */

declare const counters: { steps: Float64Array; places: string[]; noteProgress(): void };

export const scale = Number(process.env['GANTRY_GROWTH_SCALE'] ?? 1);

export const noteProgress = (): void => counters.noteProgress();

export interface Finding {
  /** The file and the declaration that does the work. */
  place: string;
  message: string;
}

/** Linear work grows 10 times, sorting about 20 times, and quadratic work 100 times. */
const maxGrowth = 30;
/** Code that the small input hardly reaches runs above some size, as compression does, and has no growth to compare. */
const minSmallSteps = 200;

async function stepsOf(work: () => Promise<unknown>): Promise<Float64Array> {
  counters.steps.fill(0);
  await work();
  return counters.steps.slice();
}

/** Runs `work` with a tenth of its input and with all of it. Ignores code that takes fewer than `minSteps`. */
export async function fastGrowth(
  input: string,
  minSteps: number,
  work: (share: number) => Promise<unknown>,
): Promise<Finding[]> {
  const small = await stepsOf(() => work(0.1));
  const large = await stepsOf(() => work(1));
  const findings: Finding[] = [];
  for (let at = 0; at < large.length; at++)
    if (small[at]! >= minSmallSteps && large[at]! >= Math.max(minSteps, maxGrowth * small[at]!))
      findings.push({
        place: counters.places[at]!,
        message: `${small[at]} to ${large[at]} steps for ${input}`,
      });
  return findings;
}
