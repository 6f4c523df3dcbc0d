/**
 * Converts between the spec of a Pod and the spec of a Task. The API server uses these functions for Pods, and
 * the workload controllers for pod templates, so this file must not load a schema. Pure functions.
 */
import { omitFields, sortedJson } from '../../../lib/json.ts';
import { hasTaskResources } from '../tasks/task-resources.ts';
import { maxTokenSeconds } from '../tasks/token-lifetime.ts';
import { unsupportedPodVolumeTypes } from '../tasks/unsupported-volumes.ts';
import { applyDifference, computeDifference } from './difference.ts';
import { containersOf } from './pod-containers.ts';
import { addTaskDefaults } from './pod-defaults.ts';
import type { PodSpec } from './pod-types.ts';
import { withoutUnsupportedFields } from './unsupported-fields.ts';

type Json = Record<string, unknown>;

/**
 * The Task spec fields that a Pod does not have, such as the task's position in its job and its allocated
 * devices.
 */
export const taskOnlyFields = [
  'job',
  'index',
  'attempt',
  'gang',
  'distributed',
  'devices',
  'claimPaths',
  'claimVolumes',
  'lent',
  'lentRoom',
  'runPolicy',
  'runtimeHandler',
  'offline',
  'executor',
  'executorOf',
  'reservation',
  'unit',
  'outputs',
  'maxOutputBytes',
] as const;

/** Converts a Task spec to a Pod spec. `podOnlyFields` is a result of `podOnlyFieldsOf`. */
export function asPodSpec(spec: Json, podOnlyFields?: string): Json {
  const { serviceAccountName: serviceAccount, volumes } = spec;
  const shown = {
    dnsPolicy: 'ClusterFirst',
    securityContext: {},
    ...(serviceAccount === undefined ? {} : { serviceAccount }),
    ...withoutTaskOnlyFields(spec),
    ...(volumes ? { volumes: (volumes as Json[]).map(({ foreign: _foreign, ...volume }) => volume) } : {}),
  };
  if (podOnlyFields === undefined) return shown;
  const difference = JSON.parse(podOnlyFields) as Json;
  // A namespace may have imposed a RuntimeClass. The pod template's empty runtimeClassName must not overwrite it.
  return applyDifference(
    shown,
    spec['runtimeClassName'] ? omitFields(difference, runtimeClassFields) : difference,
  ) as Json;
}

export const runtimeClassFields: ReadonlySet<string> = new Set(['runtimeClassName', 'overhead']);

const taskOnly: ReadonlySet<string> = new Set(taskOnlyFields);

export function withoutTaskOnlyFields(spec: Json): Json {
  return omitFields(spec, taskOnly);
}

/** Returns the part of a Pod spec that a Task spec can represent. `before` is the spec of the stored task, if any. */
export function asTaskSpec(spec: Json, before?: Json): Json {
  const {
    securityContext,
    dnsPolicy,
    volumes,
    serviceAccount: _alias,
    ...rest
  } = inTaskForm(withoutUnsupportedFields(spec) as PodSpec);
  // Do not store an empty securityContext or the default dnsPolicy in the task. The API server fills in both
  // values when the task is read as a Pod.
  const hasSecurityContext = Object.keys((securityContext ?? {}) as Json).length > 0;
  return {
    ...rest,
    ...(volumes ? { volumes: (volumes as Json[]).map((volume) => asTaskVolume(volume, before)) } : {}),
    ...(hasSecurityContext ? { securityContext } : {}),
    ...(dnsPolicy === undefined || dnsPolicy === 'ClusterFirst' ? {} : { dnsPolicy }),
  };
}

const maxSeconds = 2 ** 31 - 1;

/** Replaces the values that a task cannot have with those that have the same effect. Mutates `spec`. */
function inTaskForm(spec: PodSpec): Json {
  const limit = <K extends string>(
    owner: { [field in K]?: number } | undefined,
    field: K,
    least = 0,
  ): void => {
    const seconds = owner?.[field];
    if (seconds! < 0 || seconds! > maxSeconds) owner![field] = seconds! < 0 ? least : maxSeconds;
  };
  addTaskDefaults(spec);
  if (!hasTaskResources(spec)) delete spec.resources;
  limit(spec, 'terminationGracePeriodSeconds', 1);
  for (const toleration of spec.tolerations ?? []) limit(toleration, 'tolerationSeconds');
  for (const { container } of containersOf(spec)) {
    limit(container.startupProbe, 'terminationGracePeriodSeconds');
    limit(container.livenessProbe, 'terminationGracePeriodSeconds');
    for (const mount of container.volumeMounts ?? [])
      if (mount.mountPath?.startsWith('/') === false) mount.mountPath = `/${mount.mountPath}`;
  }
  for (const { serviceAccountToken: token } of spec.volumes?.flatMap((one) => one.projected?.sources ?? []) ??
    [])
    if (token && token.expirationSeconds > maxTokenSeconds) token.expirationSeconds = maxTokenSeconds;
  return spec;
}

/**
 * Replaces the source of a volume whose type Gantry does not support with the type's name, in the field `foreign`.
 * A volume without this marker would be treated as an emptyDir. A stored task keeps its marker even if Gantry has
 * gained support for the type since, because a task's volumes cannot change.
 */
function asTaskVolume(volume: Json, before: Json | undefined): Json {
  const stored = (before?.['volumes'] as Json[] | undefined)?.find(({ name }) => name === volume['name']);
  const types = [...unsupportedPodVolumeTypes, ...(stored?.['foreign'] ? [String(stored['foreign'])] : [])];
  const foreign = types.find((type) => volume[type] !== undefined);
  if (foreign === undefined) return volume;
  const kept = Object.entries(volume).filter(([field]) => !types.includes(field));
  return { ...Object.fromEntries(kept), foreign };
}

/**
 * Returns the fields of a Pod spec that its Task spec lacks, as the value of the annotation `gantry.dev/pod`.
 * Returns undefined if there are none.
 */
export function podOnlyFieldsOf(podSpec: Json, taskSpec: Json): string | undefined {
  const difference = computeDifference(asPodSpec(taskSpec), podSpec);
  // With sorted keys, writing an unchanged Pod again does not change the annotation.
  return difference === undefined ? undefined : sortedJson(difference);
}
