/** A helper for awaiting the concurrent steps of one task sync. */

/**
 * Waits until all promises have settled. If any of them failed, throws the first error. Waiting for all of
 * them ensures that a failed task sync leaves no work running when the next sync starts.
 */
export async function allDone(jobs: Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(jobs)) if (result.status === 'rejected') throw result.reason;
}
