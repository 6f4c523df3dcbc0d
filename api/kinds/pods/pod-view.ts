/**
 * Pods are stored as Task objects. This file converts a Task to a Pod for reads, and a Pod to a Task for
 * writes. Pure functions.
 *
 * Most Pod spec fields have a Task equivalent. The others are stored as a patch in an annotation on the Task,
 * and are restored when the Pod is read. No written field is lost.
 *
 * Only writes through the Pod API can change that annotation (see task.ts), and a new Task keeps it only if it
 * holds nothing but Pod-only fields (api/server/admission/pod-only-fields.ts). Otherwise a user could put any
 * field there. It would show up in the Pod's spec, and the next write of the Pod would change what the task runs.
 */
import type { AnyObject } from '../../meta/object-meta.ts';
import type { View } from '../define-kind.ts';
import { apiVersionOf, names, podAnnotation } from '../names.ts';
import { hostAccessKeys, withoutHostAccess } from '../tasks/host-access.ts';
import { hasTaskResources } from '../tasks/task-resources.ts';
import { withApiAccess, withoutApiAccess } from './api-access.ts';
import { withContainerDefaults, withoutContainerDefaults } from './container-defaults.ts';
import { applyDifference } from './difference.ts';
import { shownOwners, storedOwners } from './pod-owner.ts';
import {
  asPodSpec,
  asTaskSpec,
  podOnlyFieldsOf,
  runtimeClassFields,
  taskOnlyFields,
  withoutTaskOnlyFields,
} from './pod-spec.ts';
import { podStatus, taskStatus } from './pod-status.ts';

type Json = Record<string, unknown>;

export const podView: View = {
  show({ metadata, spec = {}, status = {}, ...rest }) {
    const { annotations = {}, ...others } = metadata;
    const { [podAnnotation]: more, ...kept } = annotations;
    const isKept = metadata.annotations !== undefined && (more === undefined || Object.keys(kept).length > 0);
    return {
      ...rest,
      apiVersion: apiVersionOf(names.Pod),
      kind: names.Pod.kind,
      metadata: { ...others, ...shownOwners(metadata), ...(isKept ? { annotations: kept } : {}) },
      spec: withPodViewDefaults(asPodSpec(spec, more)),
      status: podStatus({ metadata, spec, status }),
    };
  },

  store({ metadata, spec: shown = {}, status = {}, ...rest }, before, options) {
    const spec = withoutPodViewDefaults(shown);
    const taskSpec = asTaskSpec(withoutIgnoredFields(spec, before), before?.spec);
    if (before?.spec)
      for (const field of taskOnlyFields)
        if (before.spec[field] !== undefined) taskSpec[field] = before.spec[field];
    if (before?.spec && !options?.isDraft) preserveRuntimeClass(taskSpec, before.spec);
    // Admission adds the handler to a new Pod, but only the task shows it.
    const podSpec = spec['runtimeHandler'] === undefined ? spec : withoutTaskOnlyFields(spec);
    return {
      ...rest,
      apiVersion: apiVersionOf(names.Task),
      kind: names.Task.kind,
      metadata: {
        ...metadata,
        ...storedOwners(metadata, before?.metadata),
        ...annotationsWith(metadata, podOnlyFieldsOf(podSpec, taskSpec)),
      },
      spec: taskSpec,
      status: taskStatus(status, before),
    };
  },
};

/**
 * Removes the pod-level resources and the host access fields, such as `sysctls`, that the stored task has only in
 * its annotation. The task was admitted and started without them, so a later write of the Pod must not put them into
 * effect.
 */
function withoutIgnoredFields(spec: Json, before: AnyObject | undefined): Json {
  const more = before?.metadata.annotations?.[podAnnotation];
  if (!before?.spec || more === undefined) return spec;
  const shownSpec = applyDifference(asPodSpec(before.spec), JSON.parse(more)) as Json;
  const [shown, inEffect] = [hostAccessKeys(shownSpec), hostAccessKeys(before.spec)];
  const kept = withoutHostAccess(spec, (key) => shown.has(key) && !inEffect.has(key));
  return hasTaskResources(shownSpec) && !hasTaskResources(before.spec)
    ? { ...kept, resources: undefined }
    : kept;
}

/** Keeps the task's RuntimeClass fields unchanged. Its Pod may show other values, which admission never applied. */
function preserveRuntimeClass(taskSpec: Json, before: Json): void {
  for (const field of runtimeClassFields) {
    if (before[field] !== undefined) taskSpec[field] = before[field];
    else if (field in taskSpec) delete taskSpec[field];
  }
}

export function withPodViewDefaults(spec: Json): Json {
  return withContainerDefaults(withApiAccess(spec));
}

/** Returns the Pod spec without the defaults that are added to every Pod when it is read. */
export function withoutPodViewDefaults<T extends Json>(spec: T): T {
  return withoutContainerDefaults(withoutApiAccess(spec));
}

function annotationsWith(
  { annotations }: AnyObject['metadata'],
  podOnlyFields: string | undefined,
): Pick<AnyObject['metadata'], 'annotations'> {
  const { [podAnnotation]: _own, ...others } = annotations ?? {};
  if (podOnlyFields !== undefined) return { annotations: { ...others, [podAnnotation]: podOnlyFields } };
  return annotations ? { annotations: others } : {};
}
