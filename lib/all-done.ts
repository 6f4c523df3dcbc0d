/** An alternative to `Promise.all` that keeps waiting for the remaining promises after one has failed. */

/** Throws the first error only when all have settled, so that a retry or cleanup never overlaps with them. */
export async function allDone(jobs: Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(jobs)) if (result.status === 'rejected') throw result.reason;
}
