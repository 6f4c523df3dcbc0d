/** Turns the recorded changes into differences, each with what ties it to the failure. Pure functions. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { systemNamespace, traitsOf } from '../../../api/kinds/names.ts';
import { ConfigMap, NetworkPolicy, Node, Secret, Task } from '../../../api/kinds/resources.ts';
import { isProblem } from '../../../api/meta/health.ts';
import { templateRemedies, workloadOf } from '../causes/remedies.ts';
import { idKey, idOf } from '../diagnosis.ts';
import { configOf, objectsInReach, serverTasks } from '../failure.ts';
import { mentions } from '../log-errors.ts';
import type { Difference, Tie } from '../methods/method.ts';
import { provenChanges } from './counterfactual.ts';
import {
  alteredSettings,
  changesAtOnset,
  clockSkewMs,
  createdMs,
  type Inquiry,
  indirectMs,
  isInErrors,
  isSubstantial,
  promptMs,
  removalsAtOnset,
} from './onset.ts';
import { changeClause, changeEvidence, type RecentChange } from './recent-changes.ts';
import { revertOf } from './reverts.ts';
import { staleReason } from './started-config.ts';

/** How long before a failure a change is worth mentioning if nothing ties it to the failure. */
const suspectMs = 3600_000;
/** The fields of a workload that take effect without new tasks. */
const inPlaceFields = /^spec\.(replicas|suspend)$|(?<!template\.spec)\.resources\b/;

export function changeDifferences(inquiry: Inquiry): Difference[] {
  const { failure, histories, graph } = inquiry;
  const proven = provenChanges(failure, histories, graph);
  const timed = changesAtOnset(inquiry);
  const removals = failure.cause.isSymptom ? removalsAtOnset(inquiry) : [];
  const judged = new Set([...proven, ...timed, ...removals].map(({ object }) => idKey(object)));
  const near = new Set(objectsInReach(failure, graph).map(idKey));
  const rest = [...histories].flatMap(([key, history]) => {
    const last = history.find(
      (each) =>
        (isSubstantial(each) || !each.after || !each.before) &&
        !(each.timeMs > failure.onsetMs + clockSkewMs),
    );
    return last && !judged.has(key)
      ? ((near.has(key) ? nearChange : distantChange)(last, inquiry) ?? [])
      : [];
  });
  return [
    // The rules have shown that the revert works, so it needs no further check.
    ...(proven.length > 0
      ? [{ ...differenceOf(proven, 'Proven', inquiry), fix: revertOf(proven, graph) }]
      : []),
    ...timedDifference(timed, inquiry),
    ...(removals.length > 0 ? [differenceOf(removals, 'Timing', inquiry)] : []),
    ...rest,
  ];
}

export function differenceOf(changes: readonly RecentChange[], tie: Tie, inquiry: Inquiry): Difference {
  const { nowMs } = inquiry.graph;
  const clause = changes.map((each) => changeClause(each, nowMs)).join(' and ');
  const hasOnset = !Number.isNaN(inquiry.failure.onsetMs);
  const weak =
    tie === 'Possible' && hasOnset
      ? 'shortly before the failure'
      : 'but nothing shows that the failure began with it';
  const doubt = tie === 'Possible' || tie === 'None' ? weak : 'and the failure began when that took effect';
  return {
    tie,
    origin: changes[0]!.object,
    fact: `this began after ${clause}`,
    suspicion: `${clause}, ${doubt}`,
    timeMs: Math.max(...changes.map(({ timeMs }) => timeMs)),
    revision: Math.max(...changes.map(({ edit }) => edit.revision)),
    evidence: changes.map((change) => changeEvidence(change, nowMs)),
    fix: canRevert(changes, inquiry) ? revertOf(changes, inquiry.graph) : undefined,
  };
}

/** A component such as an autoscaler has reacted to something, and would make its change again. */
const isAutomatic = ({ edit }: RecentChange): boolean => edit.user.startsWith('system:gantry-');

/** An undo does not run a failed job again, and cannot change a template that is immutable or has an owner. */
function canRevert(changes: readonly RecentChange[], { failure: { root }, graph }: Inquiry): boolean {
  const workload = workloadOf(root, graph);
  const isFrozen = ({ object, after }: RecentChange): boolean =>
    after !== undefined && idKey(object) === idKey(idOf(workload)) && !templateRemedies(root, graph);
  return (
    graph.health(workload)?.state !== 'Failed' && !changes.some((each) => isFrozen(each) || isAutomatic(each))
  );
}

/** Judges the releases and settings with which the failing tasks, or their servers, started. */
function timedDifference(timed: readonly RecentChange[], inquiry: Inquiry): Difference[] {
  const { cause, errors, measured } = inquiry.failure;
  if (timed.length === 0) return [];
  if (cause.isSymptom || measured) {
    const isNamed = timed.some(
      (each) => isInErrors(each, errors) || (measured && isInErrors(each, [cause.message])),
    );
    return [differenceOf(timed, isNamed ? 'Named' : 'Timing', inquiry)];
  }
  // A restart exposes a missing object or a policy, but reverting it removes neither.
  const own = timed.filter(
    (each) =>
      !cause.subject ||
      isInErrors(each, [cause.message, ...errors]) ||
      each.fields.some(({ path }) => /\.labels|\.hostNetwork/.test(path)) ||
      /Listening|Loopback/.test(cause.reason),
  );
  // A release that began to use a Service is as much the cause of its absence as the deletion, and may be later.
  const isInCause = own.some((each) => isInErrors(each, [cause.message]));
  return own.length > 0 ? [differenceOf(own, isInCause ? 'Proven' : 'Named', inquiry)] : [];
}

/** Judges the last change to an object on the request's path. */
function nearChange(change: RecentChange, inquiry: Inquiry): Difference | undefined {
  const { failure, graph } = inquiry;
  const { object, before, timeMs } = change;
  const { cause, root, measured, onsetMs, errors } = failure;
  const sinceMs = (Number.isNaN(onsetMs) ? graph.nowMs : onsetMs) - timeMs;
  if (object.kind === Node.kind) return distantChange(change, inquiry);
  // An object that was created together with its client has been there ever since the client worked.
  const isNew = timeMs > createdMs(workloadOf(root, graph)) + promptMs;
  if (sinceMs > suspectMs || (!before && !isNew)) return undefined;
  const isFaulty = measured && idKey(measured.origin) === idKey(object) && measured.reason !== staleReason;
  const isCertificate =
    !isKind(root, Task) &&
    /Certificate/.test(cause.reason) &&
    configOf(root).some((id) => idKey(id) === idKey(object));
  if (!cause.isSymptom && (isCertificate || (isFaulty && isInFault(change, inquiry))))
    return withoutDeletion(
      differenceOf([change], 'Named', inquiry),
      change,
      object.kind === NetworkPolicy.kind,
    );
  if (!cause.isSymptom && !isFaulty) return undefined;
  if (!takesEffectAtOnce(change, inquiry)) return differenceOf([change], 'None', inquiry);
  if (Number.isNaN(onsetMs)) return differenceOf([change], 'Possible', inquiry);
  if (sinceMs > indirectMs) return differenceOf([change], 'None', inquiry);
  const tie = isInErrors(change, errors) ? 'Corroborated' : 'Timing';
  return withoutDeletion(differenceOf([change], tie, inquiry), change, false);
}

/** A workload changes often and for many reasons, so its change counts only if the fault quotes the new value. */
function isInFault(change: RecentChange, { failure }: Inquiry): boolean {
  return !traitsOf(change.object).workload || isInErrors(change, [failure.cause.message]);
}

const withoutDeletion = (difference: Difference, { before }: RecentChange, mayDelete: boolean): Difference =>
  before || mayDelete ? difference : { ...difference, fix: undefined };

function takesEffectAtOnce(change: RecentChange, { failure, graph }: Inquiry): boolean {
  const { object, before, after, fields } = change;
  if (traitsOf(object).workload)
    return !before || !after || fields.some(({ path }) => inPlaceFields.test(path));
  if (object.kind !== ConfigMap.kind && object.kind !== Secret.kind) return true;
  return serverTasks(failure.dependencies, graph).some((server) =>
    alteredSettings(change, server).some(({ type }) => type === 'file'),
  );
}

/**
 * Judges a change beside the path, such as that of a quota, a node or another workload. It never advises a revert,
 * because such a change is often another user's decision.
 */
function distantChange(change: RecentChange, inquiry: Inquiry): Difference | undefined {
  const { failure, graph } = inquiry;
  const { object, timeMs, before } = change;
  const { cause, root, task, onsetMs, dependencies } = failure;
  const withTie = (tie: Tie): Difference => ({ ...differenceOf([change], tie, inquiry), fix: undefined });
  const sinceMs = (Number.isNaN(onsetMs) ? graph.nowMs : onsetMs) - timeMs;
  if (sinceMs > suspectMs || isAutomatic(change)) return undefined;
  if (object.kind === Node.kind) {
    const isUnplaced =
      task !== undefined && task.spec.nodeName === undefined && isProblem(graph.health(task));
    if (before && isUnplaced) return withTie(isInErrors(change, [cause.message]) ? 'Named' : 'Possible');
    const isOnPath = [task, ...serverTasks(dependencies, graph)].some(
      (each) => each?.spec.nodeName === object.name,
    );
    return before && cause.isSymptom && isOnPath && sinceMs <= indirectMs ? withTie('Possible') : undefined;
  }
  if (!cause.isSymptom) return isInCause(change, cause.message) ? withTie('Named') : undefined;
  const isNew = timeMs > createdMs(workloadOf(root, graph)) + promptMs;
  const isRelated = object.namespace === root.metadata.namespace || object.namespace === systemNamespace;
  return isNew && isRelated ? withTie(sinceMs <= indirectMs ? 'Possible' : 'None') : undefined;
}

/** Returns whether a refusal names the object, as in `exceeded quota: budget`, or one of its webhooks. */
function isInCause({ object, before, after }: RecentChange, message: string): boolean {
  const { workload, network } = traitsOf(object);
  if (workload || network || (!before && !/denied|forbidden|exceed|webhook|preempt/i.test(message)))
    return false;
  const webhooks = ((after ?? before)?.['webhooks'] ?? []) as { name: string }[];
  const noun = /[A-Z][a-z]+$/.exec(object.kind)?.[0].toLowerCase() ?? object.kind;
  return (
    webhooks.some(({ name }) => mentions(message, name)) ||
    (mentions(message, object.name) && message.toLowerCase().includes(noun))
  );
}
