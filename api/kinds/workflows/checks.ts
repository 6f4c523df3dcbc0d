/**
 * Runs the slow checks of a workflow definition in time slices. Their time is not proportional to the definition's
 * size: a job template, for example, is checked against each step that uses it.
 */
import { TimeSlice } from '../../../lib/in-turns.ts';
import { type Cause, maxCauses } from '../../meta/api-error.ts';

/**
 * Yields the validation errors of each check. Each check must be quick, because other requests run only
 * between checks.
 */
export type Checks = Generator<readonly Cause[], void>;

/** Returns the first causes that the checks find. Throws the reason of `signal` if it aborts. */
export async function runChecks(checks: Checks, signal?: AbortSignal): Promise<Cause[]> {
  const slice = new TimeSlice();
  const causes: Cause[] = [];
  for (const found of checks) {
    causes.push(...found.slice(0, maxCauses - causes.length));
    if (causes.length === maxCauses) break;
    if (!slice.isOver) continue;
    await slice.next();
    signal?.throwIfAborted();
  }
  return causes;
}
