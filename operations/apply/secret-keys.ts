/**
 * Lets apply delete the keys that a manifest has removed from a Secret's `stringData`. The API server stores that
 * field's keys in `data`, so neither kind of apply would notice that they are gone. Pure functions.
 */
import { isKind } from '../../api/kinds/health/related.ts';
import { Secret } from '../../api/kinds/resources.ts';
import type { AnyObject, ManagedFieldsEntry } from '../../api/meta/object-meta.ts';
import { isJsonObject } from '../../lib/json.ts';
import type { Json } from './canonical-json.ts';
import { clientSideManager, type ServerSide } from './server-side-apply.ts';
import { lastAppliedOf, merged } from './three-way-merge.ts';

const keysOf = (map: unknown): string[] => (isJsonObject(map) ? Object.keys(map) : []);
const isSecret = (object: AnyObject): boolean => isKind(object, Secret);

function keysOwnedBy(managers: readonly ManagedFieldsEntry[]): string[] {
  return managers
    .flatMap(({ fieldsV1 }) => keysOf(fieldsV1?.['f:data']))
    .flatMap((name) => (name.startsWith('f:') ? name.slice(2) : []));
}

/** Adds the deletion of removed keys to the merge patch of client-side apply. */
export function withRemovedKeys(patch: Json, wanted: AnyObject, live: AnyObject): Json {
  const stringData = isSecret(live) && lastAppliedOf(live)?.['stringData'];
  if (!stringData || patch['data'] === null) return patch;
  // kubectl and earlier versions of Gantry left keys behind that only managedFields still attributes to apply.
  const own = live.metadata.managedFields?.filter(({ manager }) => manager === clientSideManager) ?? [];
  const applied = new Set([...keysOf(stringData), ...keysOwnedBy(own)]);
  for (const key of [...keysOf(wanted['data']), ...keysOf(wanted['stringData'])]) applied.delete(key);
  const removed = keysOf(live['data']).filter((key) => applied.has(key));
  if (removed.length === 0) return patch;
  return merged(patch, { data: Object.fromEntries(removed.map((key) => [key, null])) });
}

/**
 * Moves the keys of `stringData` to `data`, where server-side apply tracks them. A key that would then conflict with
 * another field manager stays, and so does a value that the API server must reject.
 */
export function withOwnableKeys(wanted: AnyObject, live: AnyObject | undefined, how: ServerSide): AnyObject {
  const { stringData, ...rest } = wanted;
  const data = wanted['data'] ?? {};
  if (!isSecret(wanted) || !isJsonObject(stringData) || !isJsonObject(data)) return wanted;
  const others = live?.metadata.managedFields?.filter(
    ({ manager }) => manager !== how.fieldManager && manager !== clientSideManager,
  );
  const foreign = new Set(how.force ? [] : others ? keysOwnedBy(others) : keysOf(live?.['data']));
  const entries = Object.entries(stringData);
  const moves = ([key, value]: [string, unknown]): boolean => typeof value === 'string' && !foreign.has(key);
  const moved = entries
    .filter(moves)
    .map(([key, value]) => [key, Buffer.from(`${value}`).toString('base64')]);
  if (moved.length === 0) return wanted;
  const left = entries.filter((entry) => !moves(entry));
  return {
    ...rest,
    data: { ...data, ...Object.fromEntries(moved) },
    ...(left.length > 0 && { stringData: Object.fromEntries(left) }),
  };
}
