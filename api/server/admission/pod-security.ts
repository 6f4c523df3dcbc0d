/**
 * Pod Security admission: checks tasks and task templates against their namespace's policy
 * (namespace-policy.ts). `enforce` rejects the write, `warn` returns a warning, and `audit` adds an audit
 * annotation. Only new or changed specs are checked, so running tasks are never affected.
 */

import { isDeepStrictEqual } from 'node:util';
import { someNames } from '../../../lib/name-list.ts';
import { securityPrefix } from '../../kinds/jobs/security-labels.ts';
import { names, traitsOf } from '../../kinds/names.ts';
import { withoutGrantedAccess } from '../../kinds/tasks/access-grant.ts';
import { unpublishLeaderPort } from '../../kinds/tasks/membership.ts';
import type { Task, TaskSpec } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { ApiError, type Cause } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { grantedHostAccess } from './host-access.ts';
import { type TaskSpecLocation, taskSpecsOf, workloadSpecsOf } from './job-specs.ts';
import {
  admitPolicyLabels,
  forbidsHostNetwork,
  policyLabelsOf,
  type Rule,
  rulesOf,
} from './namespace-policy.ts';

/**
 * When a namespace's security policy is tightened, a warning lists the existing tasks that violate the new
 * policy. This is the maximum number of tasks that the warning lists.
 */
const maxNamedTasks = 5;

/** Checks a namespace's policy labels, and warns about the tasks that violate a changed policy. */
export function admitNamespacePolicy(call: Call, namespace: AnyObject, old?: AnyObject): void {
  admitPolicyLabels(call, namespace, old);
  if (old) call.warnings.push(...existingTaskWarnings(call, namespace, old));
}

/**
 * Enforces the namespace's security policy; throws ApiError Forbidden or Invalid. If the namespace forbids
 * host networking, defaults `hostNetwork` to false on a new task.
 */
export function admitSecurity(call: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(call.served.kind);
  const isTask = kind === kindId(names.Task);
  const placesOf = (one: AnyObject): TaskSpecLocation[] => {
    if (!isTask) return [...taskSpecsOf(kind, one), ...workloadSpecsOf(kind, one)];
    return old ? taskPlaces(one, true).map(withoutSysctls) : taskPlaces(one, false);
  };
  const places = placesOf(object);
  if (places.length === 0 || (old && isDeepStrictEqual(placesOf(old), places))) return;
  const { namespace = '' } = object.metadata;
  const labels = call.backend.cache.kind(names.Namespace).get(namespace)?.fact(policyLabelsOf) ?? {};
  // A level that an administrator has chosen for the namespace overrides the grant of a job.
  const grant = labels[`${securityPrefix}/enforce`] ? undefined : grantedHostAccess(call, object);
  const enforced = grant
    ? places.map(({ spec, path }) => ({
        spec: withoutGrantedAccess(spec, (entry) => grant.includes(entry)),
        path,
      }))
    : places;
  const broken = brokenRules(rulesOf(labels, 'enforce'), enforced);
  // Reject the object if it violates the namespace's enforced security policy, unless it is a Kubernetes
  // workload such as a Deployment. As in Kubernetes, a violating workload only gets a warning here, and its
  // pods are rejected later. The pods of a FleetDeployment are created in other clusters.
  if (
    broken.length > 0 &&
    (workloadSpecsOf(kind, object).length === 0 || traitsOf(call.served.kind).workload?.type === 'Fleet')
  )
    throw forbiddenError(call, object, broken);
  if (isTask && !old && forbidsHostNetwork(labels)) {
    const spec = (object.spec ??= {});
    spec['hostNetwork'] ??= false;
    if (spec['distributed']) unpublishLeaderPort(spec);
  }

  const warned = brokenRules(rulesOf(labels, 'warn'), places);
  call.warnings.push(...describe(broken, 'no pods will be created, as they would violate'));
  call.warnings.push(...describe(warned, 'would violate'));
  const audited = describe(brokenRules(rulesOf(labels, 'audit'), places), 'would violate');
  if (audited.length > 0) call.audit.annotations[`${securityPrefix}/audit-violations`] = audited.join('; ');
}

/**
 * Returns the list of specs in a task that must be checked against the namespace's security policy, each with
 * its field path. The list normally has one entry, the task's own spec. It is empty for a placeholder task
 * that only holds node capacity for a Reservation, because such a task is never started. Users can write such
 * a task too, so one with ports is checked: the node would set those ports aside for it.
 */
function taskPlaces(task: AnyObject, isStored: boolean): TaskSpecLocation[] {
  const spec = task.spec as TaskSpec;
  const hasPorts = [...spec.containers, ...(spec.initContainers ?? [])].some(({ ports }) => ports?.length);
  if (spec.reservation !== undefined && !hasPorts) return [];
  if (!isStored) return [{ spec, path: 'spec' }];
  // Leave tolerations, scheduling gates and the deadline out of the check, because they grant no privileges.
  // Users can then still update them on a task that was created before the namespace's policy was tightened.
  const {
    tolerations: _tolerations,
    schedulingGates: _gates,
    activeDeadlineSeconds: _deadline,
    ...rest
  } = spec;
  // Unlike a Kubernetes pod, a Gantry task uses the host network if `hostNetwork` is unset. The security
  // policy must therefore see an unset field as true.
  //
  // This applies only to tasks that are already stored. A task that is being created gets `hostNetwork:
  // false` by default if its namespace forbids the host network.
  // Likewise, a stored task no longer gets the RuntimeClass that its namespace requires.
  const runtimeClassName = spec.runtimeClassName || '<none>';
  return [{ spec: { ...rest, runtimeClassName, hostNetwork: spec.hostNetwork ?? true }, path: 'spec' }];
}

/**
 * Removes the sysctls from the spec of a task that is being updated. An update cannot change them, and a
 * stored Pod can show sysctls that are not in effect (docs/design/0057).
 */
function withoutSysctls({ spec, path }: TaskSpecLocation): TaskSpecLocation {
  return { spec: { ...spec, securityContext: { ...spec.securityContext, sysctls: [] } }, path };
}

interface BrokenRule {
  rule: Rule;
  causes: Cause[];
}

function brokenRules(rules: readonly Rule[], places: readonly TaskSpecLocation[]): BrokenRule[] {
  return rules
    .map((rule) => ({ rule, causes: places.flatMap(rule.violations) }))
    .filter(({ causes }) => causes.length > 0);
}

function describe(broken: readonly BrokenRule[], beginning: string): string[] {
  return broken.flatMap(({ rule, causes }) =>
    causes.map(({ field, message }) => `${beginning} ${rule.name}: ${field}: ${message}`),
  );
}

function forbiddenError(
  { served: { kind }, path: { namespace = '' } }: Call,
  { metadata: { name } }: AnyObject,
  broken: readonly BrokenRule[],
): ApiError {
  const reasons = broken.map(({ rule, causes }) => {
    const list = causes.map(({ field, message }) => `${field}: ${message}`).join('; ');
    return `violates ${rule.name} of namespace ${JSON.stringify(namespace)}: ${list}. ${rule.advice}`;
  });
  return new ApiError(
    'Forbidden',
    `${kind.plural} ${JSON.stringify(name)} is forbidden: ${reasons.join('. It also ')}`,
    { group: kind.group, kind: kind.plural, name, causes: broken.flatMap(({ causes }) => causes) },
  );
}

/**
 * Called when a namespace's Pod Security level may have become stricter. Returns a warning that lists the
 * existing tasks that violate the new rules. Those tasks keep running.
 */
function existingTaskWarnings({ backend }: Call, namespace: AnyObject, old: AnyObject): string[] {
  const [rules, before] = [
    rulesOf(policyLabelsOf(namespace), 'enforce'),
    rulesOf(policyLabelsOf(old), 'enforce'),
  ];
  const added = rules.filter(
    ({ name, advice }) => !before.some((one) => one.name === name && one.advice === advice),
  );
  if (added.length === 0) return [];
  const violating = [...backend.cache.kind(names.Task).list({ namespace: namespace.metadata.name })]
    .map((task) => task.parse())
    .filter((task) => !isTerminal((task as Task).status.phase))
    .filter((task) => brokenRules(added, taskPlaces(task, true)).length > 0)
    .map(({ metadata }) => metadata.name);
  if (violating.length === 0) return [];
  const list = someNames(violating, maxNamedTasks);
  return [
    `existing tasks violate the namespace's new security policy; they keep running until they are replaced, and their replacements must comply: ${list}`,
  ];
}
