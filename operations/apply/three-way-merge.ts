/**
 * Computes the JSON merge patch (RFC 7386) for client-side apply. The inputs are three versions of an object:
 * the last applied, the desired and the live one. The patch sets the desired fields. It deletes the fields
 * that were applied before but are no longer desired. It leaves all other fields alone.
 *
 * The algorithm and annotation are the same as in kubectl (apimachinery,
 * jsonmergepatch.CreateThreeWayJSONMergePatch), so both tools can manage the same object.
 */
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isJsonObject, sameJson, tryParseJson } from '../../lib/json.ts';
import { canonicalJson, type Json, setValue } from './canonical-json.ts';

export const lastAppliedAnnotation = 'kubectl.kubernetes.io/last-applied-configuration';

/**
 * Returns the three-way merge patch that brings the live object to the desired state, or `{}` if nothing
 * changes. `lastApplied` is the last applied configuration, and is undefined for an object that was never
 * applied.
 */
export function threeWayMergePatch(lastApplied: Json | undefined, wanted: Json, current: Json): Json {
  const changes = additions(current, wanted);
  const removals = deletions(lastApplied ?? {}, wanted, current);
  return merged(merged(obsoleteDefaults(wanted, current), removals), changes);
}

/**
 * Removes the `rollingUpdate` that the API server added to a workload, when the manifest selects another type of
 * update strategy. The server would reject the two together, and the user cannot remove a field that they never wrote.
 */
function obsoleteDefaults({ apiVersion, spec: wanted }: Json, { spec: current }: Json): Json {
  if (apiVersion !== 'apps/v1' || !isJsonObject(wanted) || !isJsonObject(current)) return {};
  for (const field of ['strategy', 'updateStrategy']) {
    const [next, live] = [wanted[field], current[field]];
    if (!isJsonObject(next) || !isJsonObject(live) || next['rollingUpdate'] || !live['rollingUpdate'])
      continue;
    if (live['type'] === 'RollingUpdate' && next['type'] && next['type'] !== live['type'])
      return { spec: { [field]: { rollingUpdate: null } } };
  }
  return {};
}

/** Returns the object with a serialized copy of itself in the last-applied annotation. */
export function withLastApplied(object: AnyObject): AnyObject {
  const { [lastAppliedAnnotation]: _old, ...annotations } = object.metadata.annotations ?? {};
  const bare = { ...object, metadata: { ...object.metadata, annotations } };
  const text = `${canonicalJson(bare)}\n`;
  return {
    ...object,
    metadata: { ...object.metadata, annotations: { ...annotations, [lastAppliedAnnotation]: text } },
  };
}

/**
 * Parses the live object's last-applied annotation. Returns undefined if it is missing or is not a JSON
 * object.
 */
export function lastAppliedOf(live: AnyObject): Json | undefined {
  const value = tryParseJson(live.metadata.annotations?.[lastAppliedAnnotation]);
  return isJsonObject(value) ? value : undefined;
}

/** Returns the desired fields that are missing or different in `current`. Lists are replaced as a whole. */
function additions(current: Json, wanted: Json): Json {
  const patch: Json = {};
  for (const [key, value] of Object.entries(wanted)) {
    const there = ownValue(current, key);
    if (value === null) continue;
    if (isJsonObject(value) && isJsonObject(there)) {
      const inner = additions(there, value);
      if (Object.keys(inner).length > 0) setValue(patch, key, inner);
    } else if (!sameJson(value, there)) {
      setValue(patch, key, isJsonObject(value) ? withoutNulls(value) : value);
    }
  }
  return patch;
}

/** Returns a patch that deletes the fields that were last applied, are no longer desired, and still exist. */
function deletions(lastApplied: Json, wanted: Json, current: Json): Json {
  const patch: Json = {};
  for (const [key, value] of Object.entries(lastApplied)) {
    const there = ownValue(current, key);
    const next = ownValue(wanted, key);
    // The API server stores a label or annotation without a value as an empty string.
    if (there === undefined || (there === '' && value === null && next === null)) continue;
    if (next === undefined || next === null) {
      setValue(patch, key, null);
    } else if (isJsonObject(value) && isJsonObject(next) && isJsonObject(there)) {
      const inner = deletions(value, next, there);
      if (Object.keys(inner).length > 0) setValue(patch, key, inner);
    }
  }
  return patch;
}

/** Deep-merges two objects. For values that are not both objects, `right` wins. */
export function merged(left: Json, right: Json): Json {
  const result: Json = { ...left };
  for (const [key, value] of Object.entries(right)) {
    const there = ownValue(result, key);
    setValue(result, key, isJsonObject(there) && isJsonObject(value) ? merged(there, value) : value);
  }
  return result;
}

/**
 * Removes null values recursively. In a merge patch null means "delete", so a newly added object must not
 * contain any.
 */
function withoutNulls(value: Json): Json {
  const result: Json = {};
  for (const [key, item] of Object.entries(value)) {
    if (item !== null) setValue(result, key, isJsonObject(item) ? withoutNulls(item) : item);
  }
  return result;
}

function ownValue(map: Json, key: string): unknown {
  return Object.hasOwn(map, key) ? map[key] : undefined;
}
