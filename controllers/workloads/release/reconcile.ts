/**
 * The release controller checks the gates of staged releases and writes `status.release` of their jobs. The job
 * and Deployment controllers act on that status. Each decision is one conditional write, so a crash or a stale
 * cache only causes a delay.
 */
import type { ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import { Deployment, Job, Probe, Secret, Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { isWritten } from '../../toolkit/ignoring-changes.ts';
import { outgoingCachedKinds } from '../../toolkit/outgoing/outgoing.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { releasedVersion } from '../job/after/release.ts';
import { earlier } from '../job/plan.ts';
import { activeRelease, isStaged, stableVersionOf, versionOf, versionOfTask } from '../job/release-step.ts';
import { factsOf } from '../job/task-facts.ts';
import { withOwnerEvents } from '../kubernetes/owner-events.ts';
import { deploymentOf } from '../replica-set/lookup.ts';
import {
  advanceRelease,
  endRelease,
  nextCheckMs,
  type Observation,
  shareExceededText,
  startRelease,
  waitEndMs,
} from './decide.ts';
import { GateChecker, type GateOptions } from './gates/gate-checker.ts';

/** High, so that unresponsive metric sources do not delay other releases. */
const concurrency = 64;
const longestWaitMs = 3_600_000;

export function releaseController(options: GateOptions = {}): ControllerDefinition {
  const checker = new GateChecker(options);
  const definition = controller(Job)
    .when(({ object: { spec, status } }) => spec.update.release !== undefined || status.release !== undefined)
    .reads(Deployment)
    .reads(Probe)
    .reads(Secret)
    .options({ name: 'release', concurrency });
  for (const kind of outgoingCachedKinds) definition.reads(kind);
  return definition.reconcile((job, context) => reconcileRelease(releasedVersion(job), context, checker));
}

async function reconcileRelease(
  job: Job,
  context: ReconcileContext,
  checker: GateChecker,
): Promise<Result | undefined> {
  const { metadata, spec, status } = job;
  if (metadata.deletionTimestamp !== undefined || status.observedGeneration !== metadata.generation)
    return undefined;
  const plan = spec.update.release;
  if (!plan) return write(job, undefined, context);
  if (!isStaged(job))
    return write(
      job,
      status.release && endRelease(status.release, deploymentOf(job, context)?.metadata.generation),
      context,
    );
  const observed = { ...observe(job, context), plan };
  const release = activeRelease(job);
  if (!release) return write(job, startRelease(observed), context);
  if (release.phase === 'RollingBack') return undefined;
  if ((nextCheckMs(release, observed) ?? Number.POSITIVE_INFINITY) > observed.nowMs)
    return advance(release, observed, context);
  const results = await checker.check(release, observed, context);
  // Use the latest job, because its status may change during a slow check and the write would then always conflict.
  const latest = context.cache(Job).get(context.key);
  if (!latest || !isSameRelease(releasedVersion(latest), job)) return undefined;
  return advance(release, { ...observe(releasedVersion(latest), context), plan, results }, context);
}

function isSameRelease(left: Job, right: Job): boolean {
  const essence = (job: Job): unknown[] => [
    job.metadata.uid,
    job.metadata.generation,
    versionOf(job),
    job.status.release,
  ];
  return sameJson(essence(left), essence(right));
}

function observe(job: Job, { cache, clock }: ReconcileContext): Omit<Observation, 'plan'> {
  const nowMs = clock.now();
  const live = factsOf(job, cache(Task).ownedBy(job), nowMs).filter((fact) => fact.live);
  const ofVersion = (version: string) => live.filter(({ task }) => versionOfTask(job, task) === version);
  return { job, canaries: ofVersion(versionOf(job)), stable: ofVersion(stableVersionOf(job)), nowMs };
}

/** The controller does not watch tasks, so it polls while a step waits for them. */
const taskPollMs = 5000;

async function advance(
  release: ReleaseStatus,
  observed: Observation,
  context: ReconcileContext,
): Promise<Result> {
  const { job, plan, nowMs } = observed;
  const next = advanceRelease(release, observed);
  await write(job, next, context);
  const wakeAtMs = [nextCheckMs(next, observed), waitEndMs(next, plan)]
    .filter((timeMs = 0) => timeMs > nowMs)
    .reduce(earlier, undefined);
  const mostMs = next.phase === 'Updating' ? taskPollMs : longestWaitMs;
  return { requeueAfterMs: wakeAtMs === undefined ? mostMs : Math.min(mostMs, wakeAtMs - nowMs) };
}

async function write(
  job: Job,
  release: ReleaseStatus | undefined,
  { client, clock, events }: ReconcileContext,
): Promise<undefined> {
  const { release: before, ...rest } = job.status;
  if (sameJson(release, before)) return;
  const status: Job['status'] = release ? { ...rest, release } : rest;
  const isNewStep = release?.step !== before?.step || release?.generation !== before?.generation;
  const isNewPhase = isNewStep || release?.phase !== before?.phase;
  // The time spent in a pause does not count toward the progress deadline.
  if (isNewPhase) status.lastProgressTime = timestamp(clock.now());
  if (release?.phase === 'Promoted') status.stableTemplate = job.spec.template;
  if (!(await isWritten(() => client.updateStatus(Job, statusBody(job, status))))) return;
  const record = (type: 'Normal' | 'Warning', reason: string, message: string): void =>
    withOwnerEvents(events, job).record(job, { type, reason, message });
  if (release?.shareExceededTime && !before?.shareExceededTime)
    record('Warning', 'TrafficShareExceeded', shareExceededText(release.shareExceededTime));
  if (!release || !isNewPhase || release.phase === 'RolledBack') return;
  record(release.phase === 'RollingBack' ? 'Warning' : 'Normal', `Release${release.phase}`, release.message);
}
