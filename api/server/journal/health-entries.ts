/**
 * Converts changes of health and readiness to journal entries. Events cannot serve for this, because repeated
 * ones are merged and rate-limited. Pure functions.
 */
import { healthOf } from '../../kinds/health/health.ts';
import { isKind } from '../../kinds/health/related.ts';
import type { JournalEntry } from '../../kinds/history/journal-entry.ts';
import { readiness } from '../../kinds/jobs/job-state.ts';
import { Job, type Task } from '../../kinds/resources.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import { causeText, type Health, isProblem } from '../../meta/health.ts';
import { controllerOf, type KubeObject, timestamp } from '../../meta/object-meta.ts';

type Change = Pick<JournalEntry, 'what' | 'message' | 'isWarning'>;

const maxMessageLength = 500;

/** Returns an entry if a problem began, changed its cause or ended, or if a service went down or came up. */
export function healthEntry(old: KubeObject, next: KubeObject, nowMs: number): JournalEntry | undefined {
  const [before, after] = [old, next].map((object) => healthOf(object, { nowMs }));
  // Skip a failed job, because an Event already reports its end.
  if (!before || !after || after.state === 'Failed' || next.metadata.deletionTimestamp) return undefined;
  const change =
    problemChange(before, after) ?? (isKind(next, Job) ? serviceChange(old as Job, next, after) : undefined);
  if (!change) return undefined;
  const owner = controllerOf(next);
  return { ...entryOf(next, change, nowMs), ...(owner ? { owner: `${owner.kind}/${owner.name}` } : {}) };
}

function problemChange(before: Health, after: Health): Change | undefined {
  if (before.state === after.state && before.reason === after.reason) return undefined;
  if (isProblem(after)) return { what: after.state, message: causeText(after), isWarning: true };
  if (!isProblem(before)) return undefined;
  return after.state === 'Healthy'
    ? { what: 'Recovered', message: after.message }
    : { what: after.state, message: causeText(after) };
}

/** Reports planned downtime, such as an update of a service that has one task. */
function serviceChange(old: Job, next: Job, after: Health): Change | undefined {
  const isUp = Boolean(next.status.readyReplicas);
  if (next.spec.type === 'Batch' || isUp === Boolean(old.status.readyReplicas)) return undefined;
  if (isUp) return { what: 'Ready', message: `${readiness(next)} tasks are ready` };
  return {
    what: 'NotReady',
    message: after.state === 'Suspended' ? causeText(after) : 'the tasks were stopped for an update',
  };
}

/** Returns an entry if a running task lost its readiness, or regained it. An ordinary start has none. */
export function readinessEntry(old: Task, next: Task, nowMs: number): JournalEntry | undefined {
  const [wasReady, isReady] = [old, next].map(({ status }) => isConditionTrue(status.conditions, 'Ready'));
  if (wasReady === isReady || next.metadata.deletionTimestamp) return undefined;
  const unready = healthOf(isReady ? old : next, { nowMs });
  if (!unready || (isReady && !isProblem(unready) && unready.reason !== 'ReadinessGatesNotReady'))
    return undefined;
  const change: Change = isReady
    ? { what: 'Ready' }
    : { what: 'NotReady', message: causeText(unready), ...(isProblem(unready) ? { isWarning: true } : {}) };
  const { nodeName: node, job } = old.spec;
  return { ...entryOf(old, change, nowMs), ...(node ? { node } : {}), ...(job ? { job } : {}) };
}

export function entryOf(
  { kind, metadata }: KubeObject,
  { message, ...change }: Change,
  nowMs: number,
): JournalEntry {
  const { namespace, name, uid } = metadata;
  return {
    time: timestamp(nowMs),
    kind,
    name,
    ...change,
    ...(namespace ? { namespace } : {}),
    ...(uid ? { uid } : {}),
    ...(message ? { message: message.slice(0, maxMessageLength) } : {}),
  };
}
