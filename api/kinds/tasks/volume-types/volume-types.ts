/** The list of volume types. The name of a type is its field in a task's volume or in a PersistentVolume's spec. */
import type { TOptional, TSchema } from 'typebox';
import { cephfs } from './cephfs.ts';
import { configMap } from './config-map.ts';
import { csi } from './csi.ts';
import { downwardAPI } from './downward-api.ts';
import { emptyDir } from './empty-dir.ts';
import { ephemeral } from './ephemeral.ts';
import { foreign } from './foreign.ts';
import { hostPath } from './host-path.ts';
import { image } from './image.ts';
import { local } from './local.ts';
import { nfs } from './nfs.ts';
import { persistentVolume } from './persistent-volume.ts';
import { persistentVolumeClaim } from './persistent-volume-claim.ts';
import { projected } from './projected.ts';
import type { SchemaParts } from './schema-parts.ts';
import { secret } from './secret.ts';
import { upload } from './upload.ts';
import type { InlineSource, PersistentSource, VolumeType } from './volume-type.ts';

const volumeTypes = {
  local,
  emptyDir,
  hostPath,
  configMap,
  secret,
  downwardAPI,
  persistentVolumeClaim,
  persistentVolume,
  ephemeral,
  nfs,
  image,
  upload,
  csi,
  cephfs,
  foreign,
  projected,
};

type Declared = typeof volumeTypes;
export type VolumeTypeName = keyof Declared;

/** Where a source appears: in a task's volume, or in a PersistentVolume. */
type Place = 'inline' | 'persistent';

type SchemaOf<N extends VolumeTypeName, P extends Place> =
  Declared[N] extends VolumeType<infer Inline, infer Persistent>
    ? { inline: Inline; persistent: Persistent }[P]
    : never;

/** The names of the types that are allowed in a place. */
export type TypeAllowed<P extends Place> = {
  [N in VolumeTypeName]: [SchemaOf<N, P>] extends [never] ? never : N;
}[VolumeTypeName];

function declaredFor<Source>(place: Place): ReadonlyMap<string, Source> {
  return new Map(
    Object.entries(volumeTypes).flatMap(([name, type]) =>
      type[place] ? [[name, type[place] as Source]] : [],
    ),
  );
}

export const inlineTypes = declaredFor<InlineSource>('inline');
export const persistentTypes = declaredFor<PersistentSource>('persistent');

/** Returns the schema of each source that is allowed in a place, by field name. */
export function sourceFields<P extends Place>(
  place: P,
  parts: SchemaParts,
): { [N in TypeAllowed<P>]: TOptional<SchemaOf<N, P>> } {
  const types = declaredFor<{ schema(parts: SchemaParts): TSchema }>(place);
  return Object.fromEntries(
    [...types].map(([name, type]) => [name, parts.optional(type.schema(parts))]),
  ) as never;
}

/** A source that an object has, with the name and the declaration of its type. */
export interface FoundSource<Declaration> {
  name: string;
  type: Declaration;
  source: unknown;
}

function sourcesIn<D>(holder: object, types: ReadonlyMap<string, D>): FoundSource<D>[] {
  const found: FoundSource<D>[] = [];
  for (const name in holder) {
    const [type, source] = [types.get(name), holder[name as keyof object]];
    if (type && source !== undefined && source !== null) found.push({ name, type, source });
  }
  return found;
}

/** Returns the sources of a task's volume. A valid volume has one, but admission also sees invalid ones. */
export const inlineSourcesOf = (volume: object): FoundSource<InlineSource>[] =>
  sourcesIn(volume, inlineTypes);

/** Returns the source in a PersistentVolume's spec, or undefined if Gantry does not support its type. */
export const persistentSourceOf = (spec: object): FoundSource<PersistentSource> | undefined =>
  sourcesIn(spec, persistentTypes)[0];

/** Returns the name that a node lists in `status.volumeTypes` if it can mount the source. */
export function listedName({ name, type, source }: FoundSource<InlineSource | PersistentSource>): string {
  return type.listedAs?.(source) ?? name;
}
