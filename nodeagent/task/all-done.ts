/**
 * A helper that waits for concurrent steps. The agent uses it when it syncs a task, that is, brings the
 * task's containers to the desired state.
 */

/**
 * Waits until all promises have settled. If any of them failed, throws the first error. Waiting for all of
 * them ensures that a failed task sync leaves no work running when the next sync starts.
 */
export async function allDone(jobs: Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(jobs)) if (result.status === 'rejected') throw result.reason;
}
