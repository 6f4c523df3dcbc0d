/**
 * Pod: a task, seen and written in the form of core/v1, so that what knows Kubernetes knows Gantry's tasks.
 * Nothing is stored as a Pod, and nothing but this door knows them (pod-view.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import { defineKind, type KindDefinition } from '../define-kind.ts';
import { names } from '../names.ts';
import { rateWarnings } from '../tasks/bandwidth.ts';
import { type Task, type TaskSpec, taskKind } from '../tasks/task.ts';
import { taskAddress } from '../tasks/task-address.ts';
import { fixedSpec } from '../tasks/task-changes.ts';
import { validateEphemeral } from '../tasks/task-ephemeral.ts';
import { addedGateCauses, validateTemplateSpec } from '../tasks/task-spec.ts';
import { specWarnings } from '../tasks/task-warnings.ts';
import { podColumns } from './pod-columns.ts';
import { defaultPodSpec } from './pod-defaults.ts';
import { fieldsWithoutEffect, refusedFields } from './pod-refusals.ts';
import { type Pod, podSchema } from './pod-schema.ts';
import { asSaid, asShown, asTaskSpec, podView } from './pod-view.ts';

/** Safe because what it looks at is the same in both forms. */
const { strategy } = taskKind as unknown as KindDefinition<Pod>;

export const podKind = defineKind<Pod>({
  ...names.Pod,
  description: 'A task, in the form of a Pod of Kubernetes.',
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
    'status.podIP': (task) => taskAddress(task as unknown as Task),
    'status.podIPs': (task) => taskAddress(task as unknown as Task),
  },
  columns: podColumns,
  strategy: {
    ...strategy,
    applyDefaults: (pod, old) => {
      strategy.applyDefaults?.(pod);
      if (!old) pod.spec['enableServiceLinks'] ??= true;
      defaultPodSpec(pod.spec);
      // What a client leaves out that every Pod shows has not changed.
      if (old) pod.spec = asShown(asSaid(pod.spec)) as Pod['spec'];
    },
    validate: validatePod,
    warnings: ({ metadata, spec }) => {
      const taskSpec = asNetworkedSpec(spec);
      return [
        ...specWarnings(taskSpec, 'spec'),
        ...rateWarnings(metadata.annotations, 'metadata', taskSpec),
        ...fieldsWithoutEffect(spec),
      ];
    },
  },
});

function fixedPodSpec(spec: Pod['spec']): unknown {
  return fixedSpec(asSaid(spec));
}

/** A Pod that says nothing has a network of its own, where nodes can give one. */
function asNetworkedSpec(spec: Pod['spec']): TaskSpec {
  return { hostNetwork: false, ...asTaskSpec(spec) } as unknown as TaskSpec;
}

function validatePod({ spec }: Pod, old?: Pod): Cause[] {
  const refused = refusedFields(spec);
  if (refused.length > 0) return refused;
  const taskSpec = asNetworkedSpec(spec);
  const causes = [...validateTemplateSpec(taskSpec, 'spec'), ...validateEphemeral(taskSpec)];
  if (old && !isDeepStrictEqual(fixedPodSpec(spec), fixedPodSpec(old.spec))) {
    causes.push({
      field: 'spec',
      message:
        'pod updates may not change fields other than `spec.containers[*].image`, `spec.initContainers[*].image`, `spec.activeDeadlineSeconds`, `spec.tolerations` and `spec.schedulingGates`',
      reason: 'FieldValueForbidden',
    });
  }
  return old ? [...causes, ...addedGateCauses(spec, old.spec)] : causes;
}
