/**
 * The evidence that an application's deployer still checks its repository (R13). A deployer that hangs, or that has
 * lost its permissions or its route to the API server, keeps running and cannot report the problem. While a
 * deployer sleeps, the controller that checks the repository for it records the heartbeat. Pure functions.
 */
import { durationMs } from '../../../lib/duration.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { conditionOf, type NewCondition } from '../../meta/conditions.ts';
import { type Health, health, withSince } from '../../meta/health.ts';
import { timestamp } from '../../meta/object-meta.ts';
import { deployerName } from './application-names.ts';
import type { Application, ApplicationStatus } from './application-shapes.ts';
import { conditionTypes } from './application-state.ts';

export const notCheckedReason = 'NotChecked';

/** Limits the writes of an idle deployer, whatever the interval of its checks. */
const heartbeatMs = 120_000;
/** Covers `heartbeatMs`, a slow Git server and a restart of the deployer. */
const graceMs = 300_000;

export const heartbeatOf = ({ conditions }: ApplicationStatus): string | undefined =>
  conditionOf(conditions, conditionTypes.source)?.lastHeartbeatTime;

/** Returns the condition that records a successful check of the repository. */
export function reachableCondition(status: ApplicationStatus, nowMs: number): NewCondition {
  const last = heartbeatOf(status);
  const isRecent = last !== undefined && Math.abs(nowMs - Date.parse(last)) < heartbeatMs;
  const lastHeartbeatTime = isRecent ? last : timestamp(nowMs);
  return { type: conditionTypes.source, status: 'True', reason: 'Reachable', lastHeartbeatTime };
}

/** Returns the state Unknown if a check is overdue. Deployers of earlier Gantry releases record no heartbeat. */
export function overdueCheck(
  { metadata, spec, status }: Application,
  next: NextDeadline,
): Health | undefined {
  const last = heartbeatOf(status);
  if (!spec.source || last === undefined) return undefined;
  if (!next.hasPassed(Date.parse(last) + (durationMs(spec.source.interval) ?? 0) + graceMs)) return undefined;
  const message = `job/${deployerName(metadata.name)} has reported no check of the repository since ${last}, so new commits may not be deployed`;
  return withSince(health('Unknown', notCheckedReason, message), last);
}
