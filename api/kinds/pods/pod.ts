/**
 * Pod (core/v1) lets Kubernetes clients read and write Gantry's tasks. Pods are never stored. The API server
 * converts them to and from Tasks (pod-view.ts), and other components work only with Tasks.
 */

import { isDeepStrictEqual } from 'node:util';
import { JsonMemo } from '../../../lib/memo.ts';
import type { Cause } from '../../meta/api-error.ts';
import { defineKind, type KindDefinition } from '../define-kind.ts';
import { names } from '../names.ts';
import { rateWarnings } from '../tasks/bandwidth.ts';
import { gatedPlacementCauses, withoutGatedPlacement } from '../tasks/gated-placement.ts';
import { withoutHostAccess } from '../tasks/host-access.ts';
import { type Task, type TaskSpec, taskKind } from '../tasks/task.ts';
import { taskAddress } from '../tasks/task-address.ts';
import { immutableSpec } from '../tasks/task-changes.ts';
import { validateEphemeral } from '../tasks/task-ephemeral.ts';
import { addedGateCauses, validateTemplateSpec } from '../tasks/task-spec.ts';
import { specWarnings } from '../tasks/task-warnings.ts';
import { podColumns } from './pod-columns.ts';
import { defaultPodSpec } from './pod-defaults.ts';
import { type Pod, podSchema } from './pod-schema.ts';
import { asTaskSpec } from './pod-spec.ts';
import { podView, withoutPodViewDefaults, withPodViewDefaults } from './pod-view.ts';
import { fieldsWithoutEffect, forbiddenFieldCauses } from './unsupported-fields.ts';

/** The cast is safe because the Task strategy reads only fields that are the same in a Task and a Pod. */
const { strategy } = taskKind as KindDefinition<Pod>;

export const podKind = defineKind<Pod>({
  ...names.Pod,
  description: 'A task, presented as a Kubernetes Pod. The Pod and the task are the same object.',
  schema: podSchema,
  statusSubresource: true,
  view: podView,
  selectableFields: {
    'spec.nodeName': ({ spec }) => spec.nodeName,
    'spec.hostNetwork': ({ spec }) => String(spec.hostNetwork ?? false),
    'spec.restartPolicy': ({ spec }) => spec.restartPolicy,
    'spec.schedulerName': ({ spec }) => spec.schedulerName,
    'spec.serviceAccountName': ({ spec }) => spec.serviceAccountName,
    'status.nominatedNodeName': ({ status }) => status.nominatedNodeName,
    'status.phase': ({ status }) => status.phase,
    'status.podIP': (task) => taskAddress(task as Task),
    'status.podIPs': (task) => taskAddress(task as Task),
  },
  columns: podColumns,
  strategy: {
    ...strategy,
    applyDefaults: (pod, old) => {
      strategy.applyDefaults?.(pod);
      if (!old) pod.spec['enableServiceLinks'] ??= true;
      // As in Kubernetes, an update may omit the priority, which the API server has set.
      if (old?.spec.priority !== undefined) pod.spec.priority ??= old.spec.priority;
      defaultPodSpec(pod.spec);
      // A Pod that is read from the API shows some default values that Gantry fills in. Add the same defaults
      // to the spec in an update, so that a client that omits them does not appear to change the spec.
      if (old) pod.spec = withPodViewDefaults(withoutPodViewDefaults(pod.spec)) as Pod['spec'];
    },
    validate: validatePod,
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
  const taskSpec = asNetworkedSpec(spec);
  return [
    ...specWarnings(taskSpec, `${prefix}spec`),
    ...rateWarnings(metadata.annotations, `${prefix}metadata`, taskSpec),
    ...fieldsWithoutEffect(spec, `${prefix}spec`),
  ];
}

function fixedPodSpec(spec: Pod['spec'], old: Pod['spec']): unknown {
  return immutableSpec(withoutGatedPlacement(withoutPodViewDefaults(spec), old));
}

/**
 * Converts a Pod spec to a Task spec, with `hostNetwork` defaulting to false. By default a Pod therefore gets
 * its own network namespace, if the nodes support that.
 */
function asNetworkedSpec(spec: Pod['spec']): TaskSpec {
  return { hostNetwork: false, ...asTaskSpec(spec) } as TaskSpec;
}

/** Pods are mostly created as replicas, which have the same spec. */
const newSpecCauses = new JsonMemo<readonly Cause[]>(100);

function validatePod(pod: Pod, old?: Pod): Cause[] {
  const isNew = !old && pod.metadata.uid === undefined;
  return isNew ? [...newSpecCauses.get(pod.spec, () => podCauses(pod))] : podCauses(pod, old);
}

function podCauses({ metadata, spec }: Pod, old?: Pod): Cause[] {
  const refused = forbiddenFieldCauses(spec, 'spec');
  if (refused.length > 0) return refused;
  const taskSpec = asNetworkedSpec(spec);
  // The host access fields of a stored Pod cannot change, and may be invalid if they are not in effect.
  const checked = metadata.uid === undefined ? taskSpec : withoutHostAccess(taskSpec);
  const causes = [...validateTemplateSpec(checked, 'spec'), ...validateEphemeral(taskSpec)];
  if (old && !isDeepStrictEqual(fixedPodSpec(spec, old.spec), fixedPodSpec(old.spec, old.spec))) {
    causes.push({
      field: 'spec',
      message:
        'pod updates may not change fields other than `spec.containers[*].image`, `spec.initContainers[*].image`, `spec.activeDeadlineSeconds`, `spec.tolerations` and `spec.schedulingGates`',
      reason: 'FieldValueForbidden',
    });
  }
  return old
    ? [...causes, ...addedGateCauses(spec, old.spec), ...gatedPlacementCauses(spec, old.spec)]
    : causes;
}
