/**
 * An alternative to `Promise.all` that keeps waiting for the remaining promises after one has failed. The
 * agent uses it so that a retry never overlaps with work from the failed attempt.
 */

/**
 * Waits until all promises have settled. If any of them failed, throws the first error. Waiting for all of
 * them ensures that a failed task sync leaves no work running when the next sync starts.
 */
export async function allDone(jobs: Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(jobs)) if (result.status === 'rejected') throw result.reason;
}
