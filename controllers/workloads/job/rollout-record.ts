/**
 * Maintains `status.rollout`, which tells real progress from tasks that keep failing and recovering. Pure functions.
 *
 * Invariant: a task that becomes ready again is not progress. Only a count that exceeds its earlier peak is progress.
 */
import { progressSeconds } from '../../../api/kinds/jobs/job-state.ts';
import type { RolloutRecord } from '../../../api/kinds/jobs/rollout-record.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { isBackToStable } from './revert.ts';
import type { TaskFacts } from './task-facts.ts';
import { templateHash } from './task-template.ts';

/** A setback is a ready task of the new version failing. After this many, the version counts as failing repeatedly. */
const minSetbacks = 3;
const forgetSetbacksMs = 3_600_000;

export interface VersionHealth {
  tasks: number;
  ready: number;
  /** The tasks that have crashed, or run without being ready. Tasks that cannot start are not included. */
  failing: number;
  /** The tasks that are being deleted although they have not failed, for example because their node is lost. */
  removed: number;
}

export interface RolloutCounts {
  readyReplicas: number;
  updatedReplicas: number;
  /** The tasks with the job's current template. */
  latest: VersionHealth;
  older: VersionHealth;
}

export function versionHealthOf(facts: readonly TaskFacts[]): VersionHealth {
  const health = { tasks: 0, ready: 0, failing: 0, removed: 0 };
  for (const { live, ready, failed, disrupted, isTerminating, over, task } of facts) {
    if (isTerminating && !over) health.removed++;
    if (!live && (!failed || disrupted)) continue;
    health.tasks++;
    if (ready) health.ready++;
    else if (failed || task.status.phase === 'Running') health.failing++;
  }
  return health;
}

/** Returns the next record, and whether the rollout has progressed. `isRestart` is set if the deadline restarts. */
export function nextRecord(
  job: Job,
  counts: RolloutCounts,
  { isRestart, nowMs }: { isRestart: boolean; nowMs: number },
): { record: RolloutRecord; hasProgressed: boolean } {
  const { readyReplicas, updatedReplicas, latest } = counts;
  const before = recordBefore(job, counts);
  const atLeast = (peak: number, count: number): number => (isRestart ? count : Math.max(peak, count));
  const isStableFailing = isSharedFailure(job, counts);
  const setbacks = isStableFailing ? undefined : nextSetbacks(job, { before, latest, nowMs });
  // Keep this peak when the deadline restarts. Otherwise each change by an autoscaler would turn a recovery into
  // progress.
  const mostUpdatedReady = Math.max(before.mostUpdatedReady, latest.ready);
  return {
    record: {
      mostReady: atLeast(before.mostReady, readyReplicas),
      // The replacement of a removed task gets a full deadline, unlike the retry of a failed one.
      mostUpdated: latest.removed > 0 ? updatedReplicas : atLeast(before.mostUpdated, updatedReplicas),
      mostUpdatedReady: isRestart ? Math.min(mostUpdatedReady, latest.tasks) : mostUpdatedReady,
      updatedReady: latest.ready,
      ...(setbacks ? { setbacks } : {}),
      ...(isStableFailing ? { isStableFailing } : {}),
    },
    hasProgressed:
      readyReplicas > before.mostReady ||
      updatedReplicas > before.mostUpdated ||
      latest.ready > before.mostUpdatedReady ||
      // Restart the deadline when the stable version recovers, so that the new version has time to recover too.
      (before.isStableFailing === true && !isStableFailing),
  };
}

/** Returns when the new version will have failed repeatedly for a whole progress deadline. */
export function failedRepeatedlyAtMs(job: Job, record: RolloutRecord | undefined): number | undefined {
  const { count = 0, since = '' } = record?.setbacks ?? {};
  return count < minSetbacks ? undefined : Date.parse(since) + progressSeconds(job) * 1000;
}

/**
 * Returns until when `update.autoRevert` can still undo a complete rollout. Tasks that keep crashing are sometimes
 * all ready at once, and that must not make their template the stable one.
 */
export function probationEndMs(job: Job, record: RolloutRecord | undefined): number | undefined {
  const { autoRevert, canary, release } = job.spec.update;
  if (!autoRevert || canary || release || !record?.setbacks) return undefined;
  return Date.parse(record.setbacks.lastTime) + progressSeconds(job) * 1000;
}

function recordBefore(job: Job, { latest }: RolloutCounts): RolloutRecord {
  const { rollout, readyReplicas = 0, updatedReplicas = 0 } = job.status;
  if (rollout && job.status.templateHash === templateHash(job)) return rollout;
  return {
    mostReady: readyReplicas,
    mostUpdated: updatedReplicas,
    mostUpdatedReady: latest.ready,
    updatedReady: latest.ready,
  };
}

function nextSetbacks(
  job: Job,
  { before, latest, nowMs }: { before: RolloutRecord; latest: VersionHealth; nowMs: number },
): RolloutRecord['setbacks'] {
  if (!job.status.stableTemplate || isBackToStable(job)) return undefined;
  const now = timestamp(nowMs);
  const isRecent = nowMs - Date.parse(before.setbacks?.lastTime ?? '') < forgetSetbacksMs;
  const known = isRecent ? before.setbacks : undefined;
  // Count a setback only if a task stopped being ready without being removed, for example by an eviction.
  if (latest.ready + latest.removed < before.updatedReady && latest.failing > 0)
    return { count: (known?.count ?? 0) + 1, since: known?.since ?? now, lastTime: now };
  // Reset the count when the rollout advances, because a large rollout may lose a task now and then.
  return known && latest.ready > before.mostUpdatedReady ? { ...known, count: 1, since: now } : known;
}

/** Returns whether the stable version fails about as much as the new one, so that a rollback would not help. */
function isSharedFailure({ spec: { update } }: Job, { latest, older }: RolloutCounts): boolean {
  if (!(update.autoRevert || update.release) || latest.failing === 0 || older.failing === 0) return false;
  return 2 * (older.failing / older.tasks) >= latest.failing / latest.tasks;
}
