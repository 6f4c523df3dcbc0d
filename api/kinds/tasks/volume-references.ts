/** Finds what a task's volumes refer to, as their types declare it. Pure functions. */
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import type { ClaimTemplate } from './volume-types/schema-parts.ts';
import type { VolumeReference } from './volume-types/volume-type.ts';
import { inlineSourcesOf } from './volume-types/volume-types.ts';

export type NamedReference = Extract<VolumeReference, { name: string }>;

export function referencesOf(volume: object): VolumeReference[] {
  return inlineSourcesOf(volume).flatMap(({ type, source }) => type.references(source));
}

/** Returns the volume's first reference to an object of a kind. */
export function referenceOf(volume: object, kind: NamedReference['kind']): NamedReference | undefined {
  return referencesOf(volume).find((one): one is NamedReference => one.kind === kind);
}

/** Returns the names of all objects of a kind that the volumes refer to. */
export function referencedNames(
  { volumes = [] }: { volumes?: readonly object[] },
  kind: NamedReference['kind'],
): string[] {
  return volumes.flatMap(referencesOf).flatMap((one) => (one.kind === kind ? one.name : []));
}

/** Returns the template of the claim that is created for the volume and deleted with its task, if it has one. */
export function claimTemplateOf(volume: object): ClaimTemplate | undefined {
  return referencesOf(volume).find((one) => one.kind === 'ClaimTemplate')?.template;
}

/** The place in which a volume names a container image. `path` is relative to the volume. */
interface VolumeImage {
  reference: string;
  source: JsonObject;
  field: string;
  path: string;
}

/** Finds the image that a volume names. The volume need not have been validated. */
export function imageOfVolume(volume: object): VolumeImage | undefined {
  for (const { name, type, source } of inlineSourcesOf(volume)) {
    const field = type.imageField;
    if (field !== undefined && isJsonObject(source) && typeof source[field] === 'string')
      return { reference: source[field], source, field, path: `${name}.${field}` };
  }
  return undefined;
}
