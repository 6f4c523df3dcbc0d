/** A helper for awaiting the concurrent steps of one task sync. */

/**
 * Waits for all promises, then throws the first error. This keeps a failed sync from leaving work running
 * into the next sync.
 */
export async function allDone(jobs: Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(jobs)) if (result.status === 'rejected') throw result.reason;
}
