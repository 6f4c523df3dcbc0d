/**
 * `spec.update.follow: settings`: each task says in an annotation which state of its ConfigMaps and Secrets it has, as of a
 * revision of the store. So tasks of one job can have different ones, and a change of them is a change of the template.
 */
import { taskReferences } from './task-references.ts';
import type { TemplateSpec } from './task-spec.ts';

/** Of a template, and of its tasks: `configmap/conf@1234@2026-12-24T14:02:00Z secret/db@…` */
export const settingsAnnotation = 'gantry.dev/settings';

export interface Pin {
  /** As of which the content counts. */
  revision: string;
  /** When it was changed to that. */
  time: string;
}

/** By `configmap/conf` and `secret/db`. */
export type Pins = ReadonlyMap<string, Pin>;

interface Annotated {
  annotations?: Readonly<Record<string, string>>;
}

/** What is written otherwise is no pin. */
export function pinsOf({ annotations = {} }: Annotated, annotation = settingsAnnotation): Map<string, Pin> {
  const text = annotations[annotation];
  if (!text) return new Map();
  const words = text.split(' ').map((word) => word.split('@'));
  return new Map(
    words.flatMap(([name = '', revision = '', time = '']) =>
      /^(configmap|secret)\/./.test(name) && /^\d{1,15}$/.test(revision) ? [[name, { revision, time }]] : [],
    ),
  );
}

export function textOfPins(pins: Pins): string {
  const words = [...pins].map(([name, { revision, time }]) => `${name}@${revision}@${time}`);
  return words.sort().join(' ');
}

/** Those whose change is one of the task. With what images are pulled is none of its settings. */
export function settingsOf(spec: TemplateSpec): string[] {
  const { configMaps, secrets } = taskReferences({ ...spec, imagePullSecrets: [] });
  return [
    ...[...configMaps].map((name) => `configmap/${name}`),
    ...[...secrets].map((name) => `secret/${name}`),
  ];
}
