/**
 * Pins a task to specific versions of its ConfigMaps and Secrets. This applies to jobs with
 * `spec.update.follow: settings`, which start a rollout when one of those objects changes. An annotation on
 * each task records which store revision of each object the task uses. Tasks of one job can therefore use
 * different versions. A new version is rolled out like any other change to the job's template.
 */
import { taskReferences } from './task-references.ts';
import type { TemplateSpec } from './task-spec.ts';

/**
 * Annotation on Task and task templates, set by the job controller. Pins the versions of ConfigMaps and Secrets,
 * separated by spaces. Each entry has the form `<kind>/<name>@<store revision>@<time when it was written>`, such as
 * `configmap/conf@1234@2026-12-24T14:02:00Z`.
 */
export const settingsAnnotation = 'gantry.dev/settings';

export interface Pin {
  /**
   * The store revision that identifies the pinned version of the ConfigMap or Secret. The object's content is
   * read at this revision.
   */
  revision: string;
  /** The time at which this version of the ConfigMap or Secret was written. */
  time: string;
}

/**
 * The version of each ConfigMap and Secret that a task is pinned to. The keys have the form `configmap/conf`
 * or `secret/db`.
 */
export type Pins = ReadonlyMap<string, Pin>;

interface Annotated {
  annotations?: Readonly<Record<string, string>>;
}

/**
 * Parses the annotation that pins a task to specific versions of its ConfigMaps and Secrets. Malformed
 * entries are ignored.
 */
export function parseConfigPins(
  { annotations = {} }: Annotated,
  annotation = settingsAnnotation,
): Map<string, Pin> {
  const text = annotations[annotation];
  if (!text) return new Map();
  const words = text.split(' ').map((word) => word.split('@'));
  return new Map(
    words.flatMap(([name = '', revision = '', time = '']) =>
      /^(configmap|secret)\/./.test(name) && /^\d{1,15}$/.test(revision) ? [[name, { revision, time }]] : [],
    ),
  );
}

export function formatConfigPins(pins: Pins): string {
  const words = [...pins].map(([name, { revision, time }]) => `${name}@${revision}@${time}`);
  return words.sort().join(' ');
}

/**
 * Returns the ConfigMaps and Secrets whose changes trigger a rollout, as `configmap/NAME` and `secret/NAME`.
 * Image pull secrets are excluded.
 */
export function followedConfigObjects(spec: TemplateSpec): string[] {
  const { configMaps, secrets } = taskReferences({ ...spec, imagePullSecrets: [] });
  return [
    ...[...configMaps].map((name) => `configmap/${name}`),
    ...[...secrets].map((name) => `secret/${name}`),
  ];
}
