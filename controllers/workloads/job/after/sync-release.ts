/**
 * Stores the decisions of release.ts, and enqueues a waiting job when one of its dependencies changes.
 *
 * Invariant: the cache is used only to detect a possible change. The stored decision uses dependencies that were
 * read from the API server after the job, so it never counts a run of a dependency that was already replaced.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  awaitsRelease,
  type JobLookup,
  readDependencies,
  unmetDependencies,
} from '../../../../api/kinds/jobs/dependencies.ts';
import { dependencyWait, waitingForDependency } from '../../../../api/kinds/jobs/job-state.ts';
import { Job } from '../../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import type { KeyMapping, ReconcileContext } from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { decideRelease, isReleaseDecided } from './release.ts';

export const awaitedIndex = 'awaited';

/** Returns the keys of the jobs that the job is waiting for. */
export function awaitedKeysOf(job: Job): string[] {
  const after = awaitsRelease(job) ? (job.spec.after ?? []) : [];
  return after.map((dependency) => `${job.metadata.namespace}/${dependency.job}`);
}

export const waitingJobsOf: KeyMapping<Job> = (job, { cache }) =>
  cache(Job).by(awaitedIndex, keyOf(job)).map(keyOf);

/** Returns true if the job has changed. The watch event for that change triggers another reconcile. */
export async function syncRelease(
  job: Job,
  { cache, client, clock, events }: ReconcileContext,
): Promise<boolean> {
  const { namespace, deletionTimestamp } = job.metadata;
  if (deletionTimestamp !== undefined || (isReleaseDecided(job) && !awaitsRelease(job))) return false;
  const jobNames = (): string[] =>
    cache(Job)
      .list(namespace)
      .map(({ metadata }) => metadata.name);
  const decide = (jobNamed: JobLookup): Job['status'] =>
    decideRelease(job, unmetDependencies(job, jobNamed, jobNames), clock.now());
  const expected = decide((name) => cache(Job).get({ namespace, name }));
  if (isDeepStrictEqual(expected, job.status)) return false;
  const status = decide(
    await readDependencies(job, (name) => client.get(Job, { namespace, name }).catch(undefinedIfNotFound)),
  );
  if (isDeepStrictEqual(status, job.status)) return false;
  await ignoringChanges(async () => {
    await client.updateStatus(Job, { ...job, status });
    reportChange(job, status, events);
  });
  return true;
}

function reportChange(job: Job, status: Job['status'], events: ReconcileContext['events']): void {
  const wait = dependencyWait({ status });
  const before = dependencyWait(job)?.reason;
  // A retry deletes the failed job just before it creates the new one, which is no cause for a warning.
  const isRetry = before === 'DependencyFailed' && wait?.reason === 'DependencyNotFound';
  if (wait?.reason === before || isRetry) return;
  const { reason = 'Released', message = 'The job no longer waits for its dependencies.' } = wait ?? {};
  events.record(job, {
    type: wait && reason !== waitingForDependency ? 'Warning' : 'Normal',
    reason,
    message,
  });
}
