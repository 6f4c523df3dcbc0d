/**
 * Pod (core/v1) lets Kubernetes clients read and write Gantry's tasks. Pods are never stored. The API server
 * converts them to and from Tasks (pod-view.ts), and other components work only with Tasks.
 */

import { copyJson, sameJson } from '../../../lib/json.ts';
import { JsonMemo } from '../../../lib/memo.ts';
import { type Cause, causeIf, causeText } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { defineKind, type KindDefinition } from '../define-kind.ts';
import { names } from '../names.ts';
import { rateWarnings } from '../tasks/bandwidth.ts';
import { containerSettingWarnings } from '../tasks/container-settings.ts';
import { withoutHostAccess } from '../tasks/host-access.ts';
import { type Task, type TaskSpec, taskKind } from '../tasks/task.ts';
import { taskAddress } from '../tasks/task-address.ts';
import { ephemeralOnCreate, validateEphemeral } from '../tasks/task-ephemeral.ts';
import type { Toleration } from '../tasks/task-spec.ts';
import { specWarnings } from '../tasks/task-warnings.ts';
import { podColumns } from './pod-columns.ts';
import { containersOf } from './pod-containers.ts';
import {
  addDefaultTolerations,
  addKubernetesDefaults,
  addPodOnlyDefaults,
  defaultPodSpec,
  resolveLabelKeys,
  roundStatusAmounts,
} from './pod-defaults.ts';
import { podSchema } from './pod-schema.ts';
import { asTaskSpec } from './pod-spec.ts';
import type { Pod, PodSpec } from './pod-types.ts';
import { podView, withoutPodViewDefaults, withPodViewDefaults } from './pod-view.ts';
import { fieldsWithoutEffect, forbiddenFieldCauses } from './unsupported-fields.ts';
import { annotationCauses } from './validation/metadata-rules.ts';
import { unrunnableCauses } from './validation/runnable-spec.ts';
import { podSpecCauses } from './validation/spec-rules.ts';
import { specChangeCauses, statusChangeCauses } from './validation/update-rules.ts';

/** The cast is safe because the Task strategy reads only fields that are the same in a Task and a Pod. */
const { strategy } = taskKind as KindDefinition<Pod>;

// Pods are mostly created as replicas, which have the same spec.
const newSpecCauses = new JsonMemo<readonly Cause[]>(100);
const knownSpecWarnings = new JsonMemo<readonly string[]>(100);

export const podKind = defineKind<Pod>({
  ...names.Pod,
  schema: podSchema,
  view: podView,
  selectableFields: {
    'spec.nodeName': ({ spec }) => spec.nodeName,
    'spec.hostNetwork': ({ spec }) => String(spec.hostNetwork ?? false),
    'spec.restartPolicy': ({ spec }) => spec.restartPolicy,
    'spec.schedulerName': ({ spec }) => spec.schedulerName,
    'spec.serviceAccountName': ({ spec }) => spec.serviceAccountName,
    'status.nominatedNodeName': ({ status }) => status.nominatedNodeName,
    'status.phase': (task) => (task as Task).status.finalState?.phase ?? task.status.phase,
    'status.podIP': (task) => taskAddress(task as Task),
    'status.podIPs': (task) => taskAddress(task as Task),
  },
  columns: podColumns,
  strategy: {
    hasStateAnnotations: true,
    ...strategy,
    applyDefaults: defaultPod,
    validate: validatePod,
    applyStatusDefaults: roundStatusAmounts,
    statusWritesLabels: true,
    validateStatus: (pod, old) => [...statusChangeCauses(pod, old), ...strategy.validateStatus!(pod, old)],
    warnings: (pod) => podWarnings(pod, ''),
  },
});

/**
 * Returns the API warnings for a Pod or a pod template. `prefix` is the field path of a template with a
 * trailing dot, such as `spec.template.`, and is empty for a Pod.
 */
export function podWarnings(
  { metadata, spec }: { metadata: Partial<Pod['metadata']>; spec: Pod['spec'] },
  prefix: string,
): string[] {
  const path = `${prefix}spec`;
  return [
    ...knownSpecWarnings.get([path, spec], () => [
      ...specWarnings(asNetworkedSpec(spec), path),
      ...fieldsWithoutEffect(spec, path),
    ]),
    ...rateWarnings(metadata.annotations, `${prefix}metadata`, { hostNetwork: spec.hostNetwork ?? false }),
    ...containerSettingWarnings(metadata.annotations, `${prefix}metadata`, spec),
  ];
}

function defaultPod(pod: Pod, old?: Pod): void {
  const spec = pod.spec as PodSpec;
  const isNew = !old && pod.metadata.uid === undefined;
  defaultPodSpec(spec);
  if (spec.terminationGracePeriodSeconds < 0) spec.terminationGracePeriodSeconds = 1;
  // A default must not change a running task that was stored without it.
  for (const addDefaults of [addKubernetesDefaults, addPodOnlyDefaults])
    if (isNew || (old && hasDefaults(old.spec as PodSpec, addDefaults))) addDefaults(spec);
  if (isNew) resolveLabelKeys(spec, pod.metadata.labels ?? {});
  strategy.applyDefaults?.(pod);
  if (!old) return;
  keepAdmittedValues(spec, old.spec as PodSpec);
  // A Pod that is read from the API shows some default values that Gantry fills in. Add the same defaults
  // to the spec in an update, so that a client that omits them does not appear to change the spec.
  pod.spec = withPodViewDefaults(withoutPodViewDefaults(spec)) as Pod['spec'];
}

function hasDefaults(spec: PodSpec, addDefaults: (spec: PodSpec) => void): boolean {
  const copy = copyJson(spec);
  addDefaults(copy);
  return sameJson(copy, spec);
}

/** As in Kubernetes, an update may omit the values that admission has set. */
function keepAdmittedValues(spec: PodSpec, old: PodSpec): void {
  if (old.priority !== undefined) spec.priority ??= old.priority;
  if (old.preemptionPolicy !== undefined) spec.preemptionPolicy ??= old.preemptionPolicy;
  const wasAdded = (added: Toleration): boolean =>
    old.tolerations?.some((one) => sameJson(one, added)) ?? false;
  addDefaultTolerations(spec, wasAdded);
}

/**
 * Converts a Pod spec to a Task spec, with `hostNetwork` defaulting to false. By default a Pod therefore gets
 * its own network namespace, if the nodes support that.
 */
function asNetworkedSpec(spec: Pod['spec']): TaskSpec {
  return { hostNetwork: false, ...asTaskSpec(spec) } as TaskSpec;
}

function validatePod(pod: Pod, old?: Pod): Cause[] {
  const spec = pod.spec as PodSpec;
  const annotated = annotationCauses(pod, 'metadata');
  if (!old && pod.metadata.uid === undefined)
    return [...annotated, ...newSpecCauses.get(spec, () => newPodCauses(spec))];
  // A stored Pod may break a rule that is newer than the Pod. Without `old`, the request is for a subresource.
  const known = new Set(
    old && [...annotationCauses(old, 'metadata'), ...specCauses(old.spec as PodSpec)].map(causeText),
  );
  const isAdded = (cause: Cause): boolean =>
    old ? !known.has(causeText(cause)) : cause.field.startsWith('spec.ephemeralContainers');
  const causes = [
    ...[...annotated, ...specCauses(spec)].filter(isAdded),
    ...(old ? specChangeCauses(spec, old.spec as PodSpec) : []),
  ];
  if (causes.length > 0) return causes;
  // The host access fields of a stored Pod cannot change, and may be invalid if they are not in effect.
  const taskSpec = asNetworkedSpec(spec);
  return [...validateEphemeral(taskSpec), ...runCauses(withoutHostAccess(taskSpec))];
}

function specCauses(spec: PodSpec): Cause[] {
  return [
    ...forbiddenFieldCauses(spec, 'spec'),
    ...podSpecCauses(spec, 'spec'),
    ...containersOf(spec).flatMap(({ container: { image = '' }, field }) =>
      causeIf(
        `spec.${field}.image`,
        image !== image.trim() && 'must not have leading or trailing whitespace',
      ),
    ),
  ];
}

/** Admission refuses a new Pod with 403 if one of these names no object. */
const references = ['spec.priorityClassName', 'spec.runtimeClassName', 'spec.serviceAccountName'];

function newPodCauses(spec: PodSpec): Cause[] {
  const causes = specCauses(spec).filter(({ field }) => !references.includes(field));
  if (spec.ephemeralContainers?.length) causes.push(ephemeralOnCreate);
  if (spec.nodeName && spec.schedulingGates?.length)
    causes.push(forbidden('spec.nodeName', 'cannot be set until all schedulingGates have been cleared'));
  return causes.length > 0 ? causes : runCauses(asNetworkedSpec(spec));
}

function runCauses(spec: TaskSpec): Cause[] {
  return unrunnableCauses(spec, 'spec').map((cause) => ({
    ...cause,
    message: `${cause.message} (Gantry's nodes cannot run a pod with this value)`,
  }));
}
