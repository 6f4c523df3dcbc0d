/**
 * Warns when a change to a CustomResourceDefinition would cause stored objects to lose data. Kubernetes
 * accepts such changes, so Gantry does too. A dry run shows the warning beforehand.
 *
 * An object loses its fields only when it is next written. Until then, reverting the CustomResourceDefinition
 * restores them.
 */

import { sameJson } from '../../../lib/json.ts';
import { someNames } from '../../../lib/name-list.ts';
import { isBuiltIn } from '../../kinds/custom/built-in.ts';
import { storedKind } from '../../kinds/custom/custom-kind.ts';
import type { CustomResourceDefinition } from '../../kinds/custom/custom-resource-definition.ts';
import { servedSchema } from '../../kinds/custom/served-schema.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { JsonSchema } from '../schema/json-schema.ts';
import { unknownFields } from '../schema/unknown-fields.ts';

const maxListedNames = 3;

export function warnOfDataLoss({ backend, warnings }: Call, object: AnyObject, before: AnyObject): void {
  const [next, old] = [object, before] as [CustomResourceDefinition, CustomResourceDefinition];
  if (isBuiltIn(next)) return;
  const dropped = (old.status?.storedVersions ?? []).filter(
    (version) => !next.status?.storedVersions?.includes(version),
  );
  const isSchemaChanged = !sameJson(schemaFacts(next), schemaFacts(old));
  if (dropped.length === 0 && !isSchemaChanged) return;
  const objects = [...backend.cache.kind(storedKind(old)).list()];
  const found = [
    ...dropped.flatMap((version) => unmigrated(objects, version)),
    ...(isSchemaChanged ? prunedFields(objects, next, old) : []),
  ];
  // Admission runs again when a write is retried after a conflict, so skip warnings that were already added.
  warnings.push(...found.filter((warning) => !warnings.includes(warning)));
}

function schemaFacts({ spec }: CustomResourceDefinition): unknown {
  return [
    spec.conversion?.strategy,
    spec.versions.map(({ name, storage, schema }) => [name, storage, schema]),
  ];
}

function unmigrated(objects: readonly CachedObject[], version: string): string[] {
  const keys = objects.filter(({ storedVersion }) => storedVersion === version).map(({ key }) => key);
  if (keys.length === 0) return [];
  return [
    `status.storedVersions: objects are still stored in version ${version} (${someNames(keys, maxListedNames)}); update each of them to migrate it to the current storage version before you remove ${version} from spec.versions`,
  ];
}

function prunedFields(
  objects: readonly CachedObject[],
  next: CustomResourceDefinition,
  old: CustomResourceDefinition,
): string[] {
  const [prunedNext, prunedOld] = [pruning(next), pruning(old)];
  const fields = new Set<string>();
  const keys: string[] = [];
  for (const object of objects) {
    const pruned = prunedNext(object);
    const already = new Set(pruned.length > 0 ? prunedOld(object) : []);
    const lost = pruned.filter((field) => !already.has(field));
    if (lost.length > 0) keys.push(object.key);
    for (const field of lost) fields.add(field);
  }
  if (keys.length === 0) return [];
  return [
    `spec.versions: the new schema omits fields that are still in use: ${someNames([...fields], maxListedNames)}; the following objects lose those fields when they are next updated: ${someNames(keys, maxListedNames)}`,
  ];
}

/**
 * Returns a function that lists the fields of a stored object that this CustomResourceDefinition (CRD) would
 * prune. If the CRD has a conversion webhook, the function uses the schema of the version in which the object
 * is stored. Otherwise it uses the schema of the CRD's storage version.
 */
function pruning(definition: CustomResourceDefinition): (object: CachedObject) => string[] {
  const kind = storedKind(definition);
  const schemas = new Map(
    definition.spec.versions.map(({ name, schema }) => [
      name,
      servedSchema({ ...kind, version: name }, schema.openAPIV3Schema) as JsonSchema,
    ]),
  );
  return (object) => {
    const schema = schemas.get(kind.conversion ? object.storedVersion : kind.version);
    return schema ? unknownFields(schema, object.parse()).map(({ path }) => path) : [];
  };
}
