/**
 * Pods are stored as Task objects. This file converts a Task to a Pod for reads, and a Pod to a Task for
 * writes. Pure functions.
 *
 * Most Pod spec fields have a Task equivalent. The others are stored as a patch in an annotation on the Task,
 * and are restored when the Pod is read. No written field is lost.
 *
 * Only writes through the Pod API can set that annotation (see task.ts). Otherwise a user could edit the
 * annotation on the Task. The edit would show up in the Pod's spec, and the next write of the Pod would
 * change what the task runs.
 */
import type { AnyObject } from '../../meta/object-meta.ts';
import type { View } from '../define-kind.ts';
import { apiVersionOf, names, podAnnotation } from '../names.ts';
import { hostAccessKeys, withoutHostAccess } from '../tasks/host-access.ts';
import { withApiAccess, withoutApiAccess } from './api-access.ts';
import { withContainerDefaults, withoutContainerDefaults } from './container-defaults.ts';
import { applyDifference, computeDifference } from './difference.ts';
import { shownOwners, storedOwners } from './pod-owner.ts';
import { taskOnlyFields, taskSpecSchema, unsupportedPodVolumeTypes } from './pod-schema.ts';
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
      spec: withPodViewDefaults(applyDifference(asPodSpec(spec), JSON.parse(more ?? '{}')) as Json),
      status: podStatus(status),
    };
  },

  store({ metadata, spec: shown = {}, status = {}, ...rest }, before) {
    const spec = withoutPodViewDefaults(shown);
    const kept = taskOnlyFields.flatMap((field) => {
      const value = before?.spec?.[field];
      return value === undefined ? [] : [[field, value]];
    });
    const taskSpec = {
      ...asTaskSpec(withoutIgnoredFields(spec, before)),
      ...Object.fromEntries(kept),
    } as Json;
    return {
      ...rest,
      apiVersion: apiVersionOf(names.Task),
      kind: names.Task.kind,
      metadata: {
        ...metadata,
        ...storedOwners(metadata, before?.metadata),
        ...annotationsWith(metadata, computeDifference(asPodSpec(taskSpec), spec)),
      },
      spec: taskSpec,
      status: taskStatus(status, before?.status),
    };
  },
};

/**
 * Removes the host access fields, such as `sysctls`, that the stored task has only in its annotation. The
 * task was admitted and started without them, so a later write of the Pod must not put them into effect.
 */
function withoutIgnoredFields(spec: Json, before: AnyObject | undefined): Json {
  const more = before?.metadata.annotations?.[podAnnotation];
  if (!before?.spec || more === undefined) return spec;
  const shown = hostAccessKeys(applyDifference(asPodSpec(before.spec), JSON.parse(more)) as Json);
  const inEffect = hostAccessKeys(before.spec);
  return withoutHostAccess(spec, (key) => shown.has(key) && !inEffect.has(key));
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
  more: unknown,
): Pick<AnyObject['metadata'], 'annotations'> {
  const { [podAnnotation]: _own, ...others } = annotations ?? {};
  if (more !== undefined) return { annotations: { ...others, [podAnnotation]: canonicalJson(more) } };
  return annotations ? { annotations: others } : {};
}

/**
 * Serializes a value as JSON with sorted keys. The result is stored in the Task annotation that holds
 * Pod-only fields. Sorting ensures that writing an unchanged Pod again does not change that annotation.
 */
function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_field, member: unknown) =>
    typeof member === 'object' && member !== null && !Array.isArray(member)
      ? Object.fromEntries(Object.entries(member).sort(([left], [right]) => (left < right ? -1 : 1)))
      : member,
  );
}

/**
 * Converts a Task spec to a Pod spec. The result lacks the Pod fields that have no Task equivalent. Those
 * fields are stored separately, in an annotation on the task.
 */
function asPodSpec(spec: Json): Json {
  const shown = Object.entries(spec).filter(([field]) => !taskOnlyFields.some((own) => own === field));
  const { serviceAccountName: serviceAccount, volumes } = spec;
  return {
    dnsPolicy: 'ClusterFirst',
    securityContext: {},
    ...(serviceAccount === undefined ? {} : { serviceAccount }),
    ...Object.fromEntries(shown),
    ...(volumes ? { volumes: (volumes as Json[]).map(({ foreign: _foreign, ...volume }) => volume) } : {}),
  };
}

/** Returns the part of a Pod spec that a Task spec can represent. */
export function asTaskSpec(spec: Json): Json {
  const { securityContext, dnsPolicy, volumes, ...rest } = pruneUnknownFields(spec, taskSpecSchema) as Json;
  // Do not store an empty securityContext or the default dnsPolicy in the task. The API server fills in both
  // values when the task is read as a Pod.
  const hasSecurityContext = Object.keys((securityContext ?? {}) as Json).length > 0;
  return {
    ...rest,
    ...(volumes ? { volumes: withForeign(volumes as Json[], spec['volumes'] as Json[]) } : {}),
    ...(hasSecurityContext ? { securityContext } : {}),
    ...(dnsPolicy === undefined || dnsPolicy === 'ClusterFirst' ? {} : { dnsPolicy }),
  };
}

/**
 * Marks each volume whose type Gantry does not support, by storing the type's name in the volume's `foreign`
 * field. A volume without this marker would be treated as an emptyDir.
 */
function withForeign(volumes: readonly Json[], written: readonly Json[]): Json[] {
  return volumes.map((volume, at) => {
    const foreign = unsupportedPodVolumeTypes.find((source) => written[at]?.[source] !== undefined);
    return foreign === undefined ? volume : { ...volume, foreign };
  });
}

type Schema = typeof taskSpecSchema;

/** Returns the value without the fields that the schema does not define. */
function pruneUnknownFields(value: unknown, { properties, items }: Schema): unknown {
  if (Array.isArray(value)) return items ? value.map((item) => pruneUnknownFields(item, items)) : value;
  if (!properties || typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).flatMap(([name, member]) => {
    const schema = Object.hasOwn(properties, name) ? properties[name] : undefined;
    return schema ? [[name, pruneUnknownFields(member, schema)]] : [];
  });
  return Object.fromEntries(fields);
}
