/** Derives the alerts of an Application from its releases and its source. Pure functions. */
import {
  conditionTypes,
  isActive,
  releasedCondition,
} from '../../../api/kinds/applications/application-state.ts';
import { overdueCheck } from '../../../api/kinds/applications/deployer-heartbeat.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { fromCondition } from '../../../api/meta/health.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type ActiveAlert, type AlertState, alertOf } from './alert-state.ts';

/** Longer than the default interval between checks of the repository, so that one failed check raises no alert. */
const sourceDelayMs = 120_000;

export function evaluateApplicationAlerts(application: Application, nowMs: number): AlertState {
  const next = new NextDeadline(nowMs);
  const activeAlerts = [...failedRelease(application, nowMs), ...blocked(application, next)];
  // Each alert ends only with a success that the deployer recorded, so each may recover on its own.
  return { activeAlerts, isHealthy: true, changesAtMs: next.ms };
}

/** Ignores a release that is under way, so that the alert lasts until a release succeeds. */
function failedRelease({ status }: Application, nowMs: number): ActiveAlert[] {
  const releases = (status.releases ?? []).filter((release) => !isActive(release));
  const released = releasedCondition({ releases });
  if (released?.status !== 'False') return [];
  return [alertOf('Failed', fromCondition('Failed', released), nowMs)];
}

function blocked(application: Application, next: NextDeadline): ActiveAlert[] {
  const { spec, status } = application;
  const condition = [conditionTypes.deployer, conditionTypes.source]
    .map((type) => conditionOf(status.conditions, type))
    .find((each) => each?.status === 'False');
  if (!spec.source) return [];
  if (!condition) {
    const overdue = overdueCheck(application, next);
    return overdue ? [alertOf('Stuck', overdue, next.nowMs)] : [];
  }
  const hasLasted = next.isGraceOver(Date.parse(condition.lastTransitionTime ?? ''), sourceDelayMs);
  return hasLasted ? [alertOf('Stuck', fromCondition('Degraded', condition), next.nowMs)] : [];
}
