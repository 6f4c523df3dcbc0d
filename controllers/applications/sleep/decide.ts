/** Decides whether a deployer may sleep, and when it must wake. Pure functions. */
import { sleepAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { pendingRequest } from '../../../api/kinds/applications/application-state.ts';
import { applicationDigest } from '../../../api/kinds/applications/idle-digests.ts';
import { sleepStateOf } from '../../../api/kinds/jobs/deployer-scale.ts';
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import type { Application, Job, Node, Service } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { sortedJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { canWake, selectsJob } from '../../autoscaling/horizontal-autoscaler/scale-from-zero.ts';

/** A deployer then shows that it can still start, and still has its permissions and its route to the repository. */
export const maxSleepMs = 6 * 3_600_000;

export const templateDigest = ({ spec }: Job): string => sha256Hex(sortedJson(spec.template), 32);

/** Returns whether the application is as its deployer left it. */
export function isIdle(application: Application): boolean {
  const { metadata, spec, status } = application;
  return (
    spec.source !== undefined &&
    metadata.deletionTimestamp === undefined &&
    status.idle !== undefined &&
    pendingRequest(application) === undefined &&
    status.idle.application === applicationDigest(application)
  );
}

/** Returns whether the job allows sleeping, and no user has stopped it or sets its size. */
export function maySleep(job: Job): boolean {
  const { replicas = 1, suspend, scale } = job.spec;
  const isSizedByUser =
    replicas !== 1 || suspend === true || (scale !== undefined && sleepStateOf(job) === undefined);
  return job.metadata.annotations?.[sleepAnnotation] === 'true' && !isSizedByUser;
}

/** Returns how long the deployer may still sleep, which is 0 if it must run. */
export function sleepLeftMs(application: Application, job: Job, nowMs: number): number {
  const { asleep, wakeTime } = application.status.idle ?? {};
  if (!asleep || !isIdle(application) || !maySleep(job) || asleep.template !== templateDigest(job)) return 0;
  const sinceMs = Date.parse(asleep.since);
  const { lastScaleTime } = job.status.scale ?? {};
  const wasWokenByRequest = desiredTaskCount(job) > 0 && Date.parse(lastScaleTime ?? '') > sinceMs;
  const endMs = Math.min(sinceMs + maxSleepMs, wakeTime ? Date.parse(wakeTime) : Number.POSITIVE_INFINITY);
  return wasWokenByRequest || !(endMs > nowMs) ? 0 : endMs - nowMs;
}

/** Returns why the deployer must keep running, although it has nothing to do. */
export function obstacleToSleep(
  job: Job,
  { services, nodes }: { services: readonly Service[]; nodes: () => readonly Node[] },
): string | undefined {
  const { containers, hostAliases, dnsConfig } = job.spec.template.spec;
  const hasOwnRoute = containers.some(
    ({ env = [], envFrom = [] }) =>
      envFrom.length > 0 || env.some(({ name }) => /^(GIT_|(https?|all)_proxy$)/i.test(name)),
  );
  if (hasOwnRoute || hostAliases?.length || dnsConfig)
    return 'its job has settings for a proxy, Git or name resolution that the controllers do not have';
  const exposing = services.filter((service) => selectsJob(service, job));
  const headless = exposing.find((service) => !canWake(service, job));
  if (headless) return `service/${headless.metadata.name} has no cluster IP, so a webhook could not wake it`;
  const node =
    exposing.length > 0 &&
    nodes().find(({ status }) => !isConditionTrue(status.conditions, 'ServiceAddresses'));
  return node
    ? `node/${node.metadata.name} does not forward Service addresses, so a webhook could not wake it`
    : undefined;
}
