/**
 * Decides the next state of a staged release. Pure functions.
 *
 *   Scheduled ─▶ Updating ◀─▶ Paused ─▶ Promoted
 *                    └──────────┴─▶ RollingBack ─▶ RolledBack      (or Canceled, if a user goes back)
 *
 * Invariant: a step ends only on gate results that this reconcile has measured, never on results in the status.
 */
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import { queryWindowMs } from '../../../api/kinds/jobs/query-window.ts';
import {
  abortedReleaseAnnotation,
  haltReasons,
  isUnderway,
  promotedStepAnnotation,
  promotionToken,
  releaseId,
} from '../../../api/kinds/jobs/release-state.ts';
import type { GateStatus, ReleasePlan, ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { mostWithinShare } from '../../../api/kinds/services/traffic-share.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { durationMs } from '../../../lib/duration.ts';
import { hasPlacementTimedOut } from '../job/admission.ts';
import {
  canSurge,
  percentOf,
  sharedReplicas,
  stableVersionOf,
  stagedReplicas,
  stepOf,
  versionOf,
} from '../job/release-step.ts';
import { failedRepeatedlyAtMs } from '../job/rollout-record.ts';
import type { TaskFacts } from '../job/task-facts.ts';

export interface Observation {
  job: Job;
  plan: ReleasePlan;
  /** The live tasks of the new version. */
  canaries: readonly TaskFacts[];
  /** The live tasks of the stable version. */
  stable: readonly TaskFacts[];
  /** The result of each gate, if the gates have just been checked. */
  results?: readonly GateStatus[] | undefined;
  nowMs: number;
}

const defaultPeriodSeconds = 15;
const defaultFailureThreshold = 3;

/** Returns the first state of the release of the job's template. */
export function startRelease(observed: Observation): ReleaseStatus {
  const { job } = observed;
  const version = versionOf(job);
  const release: ReleaseStatus = {
    version,
    previousVersion: stableVersionOf(job),
    generation: job.metadata.generation ?? 0,
    phase: 'Scheduled',
    step: 1,
    reason: 'Scheduled',
    message: '',
  };
  const last = job.status.release;
  // A rollback to the previous version skips the steps. Overwrite `previousVersion`, so that rolling forward runs them.
  if (last?.phase === 'Promoted' && last.previousVersion === version)
    return promoted(
      { ...release, previousVersion: version },
      'returning to the previous version without steps',
    );
  return awaitStart(release, observed);
}

/** Returns the final state of a release after the job's template was changed back to the stable one. */
export function endRelease(release: ReleaseStatus, restoredGeneration: number | undefined): ReleaseStatus {
  if (release.phase === 'RollingBack')
    return { ...release, phase: 'RolledBack', ...(restoredGeneration ? { restoredGeneration } : {}) };
  if (!isUnderway(release)) return release;
  return {
    ...release,
    phase: 'Canceled',
    reason: 'Canceled',
    message: 'the template was changed back to the stable version',
  };
}

export function advanceRelease(before: ReleaseStatus, observed: Observation): ReleaseStatus {
  const next = nextState(before, observed);
  const shareExceededTime =
    before.shareExceededTime ?? (exceedsShare(before, observed) ? timestamp(observed.nowMs) : undefined);
  if (shareExceededTime === undefined) return next;
  return { ...next, shareExceededTime, message: `${next.message}; ${shareExceededText(shareExceededTime)}` };
}

export function shareExceededText(time: string): string {
  return `the new version exceeded its share of the traffic at ${time}, because no stable task was ready`;
}

/** Returns whether the new version gets more traffic than the step allows, because no stable task is ready. */
function exceedsShare(release: ReleaseStatus, { plan, canaries, stable }: Observation): boolean {
  const step = stepOf(plan, release.step);
  if (step.traffic !== undefined || percentOf(step) === 100) return false;
  return canaries.some(({ ready }) => ready) && !stable.some(({ ready }) => ready);
}

function nextState(before: ReleaseStatus, observed: Observation): ReleaseStatus {
  const { job, plan } = observed;
  if (job.metadata.annotations?.[abortedReleaseAnnotation] === releaseId(before)) {
    const message = `a user aborted the release at ${stepText(before, plan)}`;
    return { ...before, phase: 'RollingBack', reason: 'Aborted', message };
  }
  if (isPromoted(job, before, 'full')) return promoted(before, 'a user skipped the remaining steps');
  if (before.phase === 'Scheduled') return awaitStart(before, observed);
  const halt = haltOf(job);
  if (halt)
    return {
      ...atStep(before, before.step),
      phase: 'Paused',
      reason: halt.reason,
      message: `${stepText(before, plan)}: ${halt.message}`,
    };
  const release = withResults(before, observed);
  return rollbackOf(release, observed) ?? awaitTasks(release, observed) ?? awaitPause(release, observed);
}

/** Returns when the gates are due, or undefined if there is nothing to check. */
export function nextCheckMs(
  release: ReleaseStatus,
  { job, plan, canaries }: Observation,
): number | undefined {
  const last = release.lastCheckTime ?? release.pauseStartTime;
  if (!plan.gates?.length || release.phase === 'Scheduled' || haltOf(job)) return undefined;
  if (last === undefined || !canaries.some(({ ready }) => ready)) return undefined;
  return Date.parse(last) + (plan.periodSeconds ?? defaultPeriodSeconds) * 1000;
}

/** Returns when the wait for the start time or a timed pause ends. */
export function waitEndMs(
  { phase, step, pauseStartTime }: ReleaseStatus,
  plan: ReleasePlan,
): number | undefined {
  if (phase === 'Scheduled') return plan.startTime === undefined ? 0 : Date.parse(plan.startTime);
  const pauseMs = durationMs(stepOf(plan, step).pause ?? '0');
  return pauseMs === undefined || pauseStartTime === undefined
    ? undefined
    : Date.parse(pauseStartTime) + pauseMs;
}

function isWaitOver(release: ReleaseStatus, { job, plan, nowMs }: Observation): boolean {
  return isPromoted(job, release, 'step') || (waitEndMs(release, plan) ?? Number.POSITIVE_INFINITY) <= nowMs;
}

/** Returns the time from which the Prometheus gates see only samples that were taken during the step. */
function queriesCoverStepMs({ pauseStartTime }: ReleaseStatus, { plan, nowMs }: Observation): number {
  const startMs = pauseStartTime === undefined ? nowMs : Date.parse(pauseStartTime);
  const queries = plan.gates?.flatMap(({ prometheus }) => prometheus?.query ?? []) ?? [];
  return Math.max(0, ...queries.map((query) => startMs + (queryWindowMs(query) ?? 0)));
}

function isPromoted({ metadata }: Job, release: ReleaseStatus, scope: 'step' | 'full'): boolean {
  return metadata.annotations?.[promotedStepAnnotation] === promotionToken(release, scope);
}

function haltOf(job: Job): Pick<ReleaseStatus, 'reason' | 'message'> | undefined {
  const suspended = (message: string) => ({ reason: haltReasons.suspended, message });
  if (job.spec.suspend) return suspended('the job is suspended');
  if (job.spec.update.paused) return suspended('the rollout is paused');
  if (desiredTaskCount(job) === 0) return suspended('the new version cannot be checked with 0 replicas');
  if (stagedReplicas(job) > 0 || hasPlacementTimedOut(job)) return undefined;
  const message =
    desiredTaskCount(job) > 1 || sharedReplicas(job) === 0 || canSurge(job)
      ? `queue ${job.spec.queue} has not admitted enough tasks to run both versions`
      : "a single replica that cannot surge cannot run both versions, so the new one gets no traffic; set maxSurge to 1, add a replica, or run 'gantry rollout promote --full'";
  return { reason: haltReasons.noRoom, message };
}

function awaitStart(release: ReleaseStatus, observed: Observation): ReleaseStatus {
  const { plan } = observed;
  if (!isWaitOver(release, observed))
    return { ...release, message: `the release starts at ${plan.startTime}` };
  return startStep(release, 1, plan);
}

function startStep(release: ReleaseStatus, step: number, plan: ReleasePlan): ReleaseStatus {
  const next = withTraffic(atStep(release, step), stepOf(plan, step).traffic);
  return {
    ...next,
    phase: 'Updating',
    reason: 'TasksUpdating',
    message: `${stepText(next, plan)}: updating tasks`,
  };
}

function atStep(
  { gates: _gates, pauseStartTime: _start, ...release }: ReleaseStatus,
  step: number,
): ReleaseStatus {
  return { ...release, step };
}

function withTraffic(
  { traffic: _traffic, ...release }: ReleaseStatus,
  traffic: string | undefined,
): ReleaseStatus {
  return traffic === undefined ? release : { ...release, traffic };
}

function promoted(release: ReleaseStatus, message: string): ReleaseStatus {
  return { ...withTraffic(release, undefined), phase: 'Promoted', reason: 'Promoted', message };
}

function withResults(release: ReleaseStatus, { plan, results, stable, nowMs }: Observation): ReleaseStatus {
  if (!results)
    return release.gates ? { ...release, gates: release.gates.slice(0, plan.gates?.length ?? 0) } : release;
  // If no stable task is ready either, the new version is probably not the cause, so a failed gate counts as NoData.
  const isStableDown = stable.length > 0 && stable.every(({ ready }) => !ready);
  const gates = results.map((found, at) => {
    const gate: GateStatus =
      isStableDown && found.result === 'Failed'
        ? { ...found, result: 'NoData', message: `${found.message}, but no stable task is ready either` }
        : found;
    const { failures = 0 } = release.gates?.[at] ?? {};
    return { ...gate, failures: { Passed: 0, NoData: failures, Failed: failures + 1 }[gate.result] };
  });
  return { ...release, gates, lastCheckTime: timestamp(nowMs) };
}

function rollbackOf(release: ReleaseStatus, { job, plan }: Observation): ReleaseStatus | undefined {
  const because = (reason: string, cause: string): ReleaseStatus => ({
    ...release,
    phase: 'RollingBack',
    reason,
    message: `the release failed at ${stepText(release, plan)}: ${cause}`,
  });
  const { failureThreshold = defaultFailureThreshold } = plan;
  const failed = release.gates?.find(({ failures = 0 }) => failures >= failureThreshold);
  if (failed) return because('GateFailed', failed.message);
  if (release.phase !== 'Updating' || conditionOf(job.status.conditions, 'Progressing')?.status !== 'False')
    return undefined;
  const problem = job.status.problem ? ` (${job.status.problem.reason})` : '';
  const isRepeated = failedRepeatedlyAtMs(job, job.status.rollout) !== undefined;
  return because(
    'ProgressDeadlineExceeded',
    `its tasks ${isRepeated ? 'kept failing until' : 'were not available within'} the progress deadline${problem}`,
  );
}

/** Returns the state of a release that waits for the step's new tasks, or undefined if all of them are available. */
function awaitTasks(release: ReleaseStatus, { job, plan, canaries }: Observation): ReleaseStatus | undefined {
  // Require at least one new task, even if the queue admits none after a placement timeout.
  const wanted = Math.max(1, stagedReplicas(job));
  const count = canaries.filter(({ available }) => available).length;
  if (count >= wanted) return undefined;
  // Restart the step's pause only if a new task has failed. Tasks are also unavailable after a scale-up, and an
  // autoscaled service might never finish a step if that restarted the pause.
  const hasFailure = count === 0 || canaries.some(({ available, hasFailed }) => hasFailed && !available);
  const { pauseStartTime: _start, ...restarted } = release;
  const message = `${stepText(release, plan)}: ${count} of ${wanted} new tasks are available`;
  return {
    ...(hasFailure ? restarted : release),
    phase: 'Updating',
    ...(job.status.rollout?.isStableFailing
      ? {
          reason: 'StableVersionFailing',
          message: `${message}; the stable version is failing too, so the release waits instead of rolling back`,
        }
      : { reason: 'TasksUpdating', message }),
  };
}

function awaitPause(before: ReleaseStatus, observed: Observation): ReleaseStatus {
  const { plan, results, nowMs } = observed;
  const now = timestamp(nowMs);
  const release: ReleaseStatus = {
    ...withTraffic(before, stepOf(plan, before.step).traffic),
    ...(before.pauseStartTime ? {} : { pauseStartTime: now, lastCheckTime: now }),
    phase: 'Paused',
  };
  const havePassed =
    !plan.gates?.length ||
    (before.phase === 'Paused' &&
      before.pauseStartTime !== undefined &&
      queriesCoverStepMs(before, observed) <= nowMs &&
      results?.every(({ result }) => result === 'Passed'));
  if (!havePassed || !isWaitOver(release, observed))
    return { ...release, ...describePause(release, observed) };
  return release.step < plan.steps.length
    ? startStep(release, release.step + 1, plan)
    : promoted(release, 'the new version passed all steps');
}

const resultTexts = { Passed: 'passed', Failed: 'failed', NoData: 'has no data' };

function describePause(
  release: ReleaseStatus,
  observed: Observation,
): Pick<ReleaseStatus, 'reason' | 'message'> {
  const { gates = [], traffic } = release;
  const [reason, wait] = waitOf(release, observed);
  const message = [
    `${stepText(release, observed.plan)}${traffic ? ` (${traffic} of traffic)` : ''}: ${wait}`,
    ...shareNotes(release, observed),
    ...gates.map((gate, at) => `gate ${at + 1} ${resultTexts[gate.result]}: ${gate.message}`),
  ].join('; ');
  if (gates.some(({ result }) => result === 'Failed')) return { reason: 'GateFailing', message };
  return { reason: gates.some(({ result }) => result === 'NoData') ? 'GateHasNoData' : reason, message };
}

/** Returns notes for the status message that explain why the new version does not get the step's share of traffic. */
function shareNotes(release: ReleaseStatus, { plan, canaries, stable }: Observation): string[] {
  const step = stepOf(plan, release.step);
  const percent = percentOf(step);
  if (percent === 100) return [];
  const readyOf = (facts: readonly TaskFacts[]): number => facts.filter(({ ready }) => ready).length;
  const others = readyOf(stable);
  if (others === 0)
    return [
      step.traffic === undefined
        ? 'no stable task is ready, so the new version gets all traffic'
        : `no stable task is ready to take the rest of the traffic, so the new version gets none; to give it all, run 'gantry rollout promote --full'`,
    ];
  const evenPercent = (count: number): number => Math.floor((100 * count) / (count + others));
  const listed = evenPercent(Math.min(readyOf(canaries), mostWithinShare(percent, others)));
  const even = evenPercent(readyOf(canaries));
  if (step.traffic === undefined && even < percent)
    return [`whole tasks cannot make up ${percent}%, so the new version gets ${even}% of the traffic`];
  return listed < percent
    ? [`DNS answers that list tasks cannot be split that finely, and give the new version ${listed}%`]
    : [];
}

function waitOf(release: ReleaseStatus, observed: Observation): [reason: string, text: string] {
  if (isWaitOver(release, observed)) {
    const coveredMs = queriesCoverStepMs(release, observed);
    const text =
      coveredMs > observed.nowMs
        ? `waiting until ${timestamp(coveredMs)}, because a Prometheus query still covers time before this step`
        : 'waiting for the gates';
    return ['CheckingGates', text];
  }
  const endMs = waitEndMs(release, observed.plan);
  return endMs === undefined
    ? ['AwaitingPromotion', "waiting for 'gantry rollout promote'"]
    : ['StepPaused', `paused until ${timestamp(endMs)}`];
}

function stepText({ step }: ReleaseStatus, { steps }: ReleasePlan): string {
  return `step ${Math.min(step, steps.length)} of ${steps.length}`;
}
