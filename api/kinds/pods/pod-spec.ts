/**
 * Converts between the spec of a Pod and the spec of a Task. The API server uses these functions for Pods, and
 * the workload controllers for pod templates, so this file must not load a schema. Pure functions.
 */
import { omitFields, sortedJson } from '../../../lib/json.ts';
import { unsupportedPodVolumeTypes } from '../tasks/unsupported-volumes.ts';
import { applyDifference, computeDifference } from './difference.ts';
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
  } = withoutUnsupportedFields(spec);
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
