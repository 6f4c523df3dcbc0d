/** Derives health from status conditions. Pure functions. */

import type { Condition } from '../../meta/conditions.ts';
import { fromCondition, type Health, type HealthState, isProblem } from '../../meta/health.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isOutdated, reconciling } from './evidence.ts';

/** Maps `Type=Status` or `Type=Status/Reason` to a state. The first rule that matches a condition applies. */
export type ConditionRules = Readonly<Record<string, HealthState>>;

export function byConditions(status: object | undefined, rules: ConditionRules): Health | undefined {
  const conditions = conditionsIn(status);
  for (const [rule, state] of Object.entries(rules)) {
    const match = conditions.find(
      ({ type, status, reason }) => rule === `${type}=${status}` || rule === `${type}=${status}/${reason}`,
    );
    if (match) return fromCondition(state, match);
  }
  return undefined;
}

/** Returns the conditions with only their string fields, because a custom object's status can have any shape. */
function conditionsIn(status: { conditions?: unknown } | undefined): Condition[] {
  const all: unknown[] = Array.isArray(status?.conditions) ? status.conditions : [];
  return all.map(
    (each) =>
      Object.fromEntries(
        Object.entries(each ?? {}).filter(([, value]) => typeof value === 'string'),
      ) as unknown as Condition,
  );
}

/** The conditions of the Kubernetes API conventions, kstatus and the Gateway API. */
const standardRules: ConditionRules = {
  'Failed=True': 'Failed',
  'Stalled=True': 'Failed',
  'Succeeded=False': 'Failed',
  'Complete=True': 'Complete',
  'Succeeded=True': 'Complete',
  'Suspended=True': 'Suspended',
  'Reconciling=True': 'Progressing',
  'Accepted=False': 'Unavailable',
  'Programmed=False/Pending': 'Progressing',
  'Programmed=False': 'Unavailable',
  'Ready=False': 'Unavailable',
  'Available=False': 'Unavailable',
  'Degraded=True': 'Degraded',
  'Healthy=False': 'Degraded',
  'ResolvedRefs=False': 'Degraded',
  'Ready=Unknown': 'Unknown',
  'Available=Unknown': 'Unknown',
  'Ready=True': 'Healthy',
  'Available=True': 'Healthy',
  'Healthy=True': 'Healthy',
  'Programmed=True': 'Healthy',
  'Accepted=True': 'Healthy',
  'Progressing=True': 'Progressing',
  'Succeeded=Unknown': 'Progressing',
  'Accepted=Unknown': 'Progressing',
};

export function byStandardConditions(status: object | undefined): Health | undefined {
  return byConditions(status, standardRules);
}

/** Returns the health of an object whose kind has no rules of its own. */
export function genericHealth(object: AnyObject): Health | undefined {
  const { status } = object;
  const found = byStandardConditions(status);
  if (!found || isProblem(found)) return found;
  if (isOutdated(object, status)) return reconciling;
  if (found.state !== 'Healthy') return found;
  const conditions = (status?.['conditions'] as Condition[] | undefined)?.filter(
    (each) => !isOutdated(object, each),
  );
  return byStandardConditions({ conditions })?.state === 'Healthy' ? found : reconciling;
}
