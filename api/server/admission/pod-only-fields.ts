/**
 * Checks the annotation `gantry.dev/pod` of a new Task. The task of a Kubernetes workload gets this annotation
 * from its job's template, so that it shows every field of the pod template when it is read as a Pod. Any user
 * can write such a template.
 *
 * Invariant: the annotation of a stored task never changes a field that tasks have. A later write of the Pod
 * would otherwise move that change into the task, past admission.
 */

import { isDeepStrictEqual } from 'node:util';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { copyJson } from '../../../lib/json.ts';
import { apiVersionOf, names, podAnnotation } from '../../kinds/names.ts';
import { defaultPodSpec } from '../../kinds/pods/pod-defaults.ts';
import type { Pod } from '../../kinds/pods/pod-schema.ts';
import { asPodSpec, asTaskSpec, podOnlyFieldsOf, withoutTaskOnlyFields } from '../../kinds/pods/pod-spec.ts';
import { forbiddenFieldCauses } from '../../kinds/pods/unsupported-fields.ts';
import { hasTaskResources } from '../../kinds/tasks/task-resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { fillDefaults } from '../objects/object-validation.ts';

export function admitPodOnlyFields(call: Call, draft: AnyObject): void {
  const value = admittedPodOnlyFields(call, draft);
  const { metadata } = draft;
  if (value === undefined) delete metadata.annotations?.[podAnnotation];
  else metadata.annotations = { ...metadata.annotations, [podAnnotation]: value };
}

/**
 * Returns the value of the annotation that a new Task or Pod may keep. Returns undefined unless the
 * object is a Task whose annotation holds only valid Pod-only fields. The object need not be valid.
 */
function admittedPodOnlyFields(call: Call, draft: AnyObject): string | undefined {
  const { served } = call;
  const written = draft.metadata.annotations?.[podAnnotation];
  if (typeof written !== 'string' || served.kind.view) return undefined;
  const task = copyJson(draft);
  fillDefaults(served, task);
  const podSpec = validPodSpec(call, task, written);
  if (!podSpec) return undefined;
  // A template that an earlier version converted has its pod-level resources here, where they have no effect.
  if (hasTaskResources(podSpec) && task.spec?.['resources'] === undefined) delete podSpec.resources;
  const taskSpec = asTaskSpec(podSpec);
  if (!isDeepStrictEqual(taskSpec, asTaskSpec(withoutTaskOnlyFields(task.spec ?? {})))) return undefined;
  // Recompute the annotation. The user's value may repeat a field of the task that admission changes afterwards.
  return podOnlyFieldsOf(podSpec, taskSpec);
}

function validPodSpec(
  { backend }: Call,
  { spec: taskSpec = {} }: AnyObject,
  written: string,
): Pod['spec'] | undefined {
  const { group, version, kind } = names.Pod;
  const { schema } = backend.kinds.byKind(group, version, kind)!;
  const spec = tryOrUndefined(() => asPodSpec(taskSpec, written) as Pod['spec']);
  if (!spec) return undefined;
  const pod = { apiVersion: apiVersionOf(names.Pod), kind, metadata: { name: 'pod' }, spec } as AnyObject;
  schema.applyDefaults(pod);
  if (schema.validate(pod).length + schema.unknownFields(pod).length > 0) return undefined;
  defaultPodSpec(spec);
  return forbiddenFieldCauses(spec, 'spec').length === 0 ? spec : undefined;
}
