/**
 * Validates an object before it is stored: its structure, metadata, schema and kind-specific rules. The order
 * matters, because kind-specific rules assume that the object matches the schema.
 */

import { copyJson, isJsonObject, sameJson, sortedJson } from '../../../lib/json.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import { ApiError, type Cause, maxCauses } from '../../meta/api-error.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { completeCause, invalidError } from '../schema/field-errors.ts';
import { isOwnKind } from './field-validation.ts';
import type { ServedKind } from './kind-table.ts';
import { validateMetadata } from './metadata-validation.ts';

export { validateMetadata };

/**
 * Checks that a decoded body is an object of the kind. apiVersion and kind must match and are filled in if
 * missing; metadata must be an object. Throws ApiError BadRequest.
 */
export function objectOf({ kind }: Pick<ServedKind, 'kind'>, body: unknown): AnyObject {
  if (!isJsonObject(body)) throw new ApiError('BadRequest', 'the body of the request must be a JSON object');
  const apiVersion = apiVersionOf(kind);
  body['apiVersion'] ??= apiVersion;
  body['kind'] ??= kind.kind;
  body['metadata'] ??= {};
  if (body['apiVersion'] !== apiVersion || body['kind'] !== kind.kind) {
    throw new ApiError(
      'BadRequest',
      `the object is a ${shortText(body['apiVersion'])} ${shortText(body['kind'])}, but this path expects ${apiVersion} ${kind.kind}`,
    );
  }
  if (!isJsonObject(body['metadata'])) throw new ApiError('BadRequest', 'metadata must be an object');
  return body as AnyObject;
}

/**
 * Applies defaults to an object. Does not throw if the object is invalid, because a later mutation may still
 * make it valid. The schema's defaults are always applied. The kind's own defaulting code runs only if the
 * object matches the schema.
 */
export function fillDefaults({ kind, schema }: ServedKind, object: AnyObject, old?: AnyObject): void {
  schema.applyDefaults(object);
  if (schema.validate(object).length === 0) kind.strategy.applyDefaults?.(object, old);
}

/**
 * Applies all defaults to the object in place, and then validates it. For an update, `old` is the stored
 * object. Throws ApiError Invalid with one cause per invalid field.
 */
export function validateObject(served: ServedKind, object: AnyObject, old?: AnyObject): void {
  const { kind, schema } = served;
  // Ignore the namespace of a cluster-scoped object. Manifests often set it on every object.
  if (!kind.namespaced) delete object.metadata.namespace;
  schema.applyDefaults(object);
  const broken = newCauses(served, { object, old }, (each) => schema.validate(each));
  if (broken.length > 0) throw invalid(kind, object, broken);
  // The rules of Kubernetes' kinds rely on a name.
  const { name, generateName } = object.metadata;
  if (!name && !generateName && isKubernetesKind(kind))
    throw invalid(kind, object, validateMetadata(kind, object));
  dropRepeatedOwners(object);
  kind.strategy.applyDefaults?.(object, old);
  const causesAfter = (before: AnyObject | undefined): Cause[] =>
    newCauses(served, { object, old: before }, (each) => [
      ...validateMetadata(kind, each, before),
      ...(kind.strategy.validate?.(each, before) ?? []),
    ]);
  let causes = causesAfter(old);
  if (causes.length > 0 && old && isKubernetesKind(kind)) causes = causesAfter(asStoredToday(served, old));
  if (causes.length > 0) throw invalid(kind, object, causes);
}

/**
 * An earlier version may have stored an object with other defaults, or with fields that are unknown today. An update
 * loses or gains them, which must not count as a change of an immutable field.
 */
function asStoredToday(served: ServedKind, old: AnyObject): AnyObject {
  const stored = copyJson(old);
  served.schema.prune(stored);
  fillDefaults(served, stored, old);
  return stored;
}

/**
 * Returns the problems that `check` finds in `object`. An earlier version may have stored an object of a Kubernetes
 * kind that today's rules refuse. Such an object can still be updated and finalized, so a problem does not count if
 * the stored object has it too, with the same value.
 */
function newCauses(
  served: ServedKind,
  { object, old }: { object: AnyObject; old: AnyObject | undefined },
  check: (object: AnyObject) => Cause[],
): Cause[] {
  const causes = check(object);
  // A list that is cut off could hide a new problem behind the old ones.
  if (causes.length === 0 || causes.length >= maxCauses || !old || !isKubernetesKind(served.kind))
    return causes;
  const stored = copyJson(old);
  fillDefaults(served, stored, old);
  const known = new Set(check(stored).map(({ field, message }) => `${field} ${message}`));
  return causes.filter(
    ({ field, message }) =>
      !known.has(`${field} ${message}`) || !sameJson(valueAt(object, field), valueAt(stored, field)),
  );
}

function isKubernetesKind(kind: AnyKind): boolean {
  return !isOwnKind(kind) && kind.storageVersion === undefined;
}

function dropRepeatedOwners({ metadata }: AnyObject): void {
  const { ownerReferences = [] } = metadata;
  if (ownerReferences.length > 1)
    metadata.ownerReferences = [
      ...new Map(ownerReferences.map((owner) => [sortedJson(owner), owner])).values(),
    ];
}

/**
 * Returns the kind-specific warnings for an object that has passed validation. There are warnings only if the
 * object is new or its spec has changed. Each warning is sent to the client once, even if the write is
 * retried.
 */
export function warningsOf({ kind: { strategy } }: ServedKind, object: AnyObject, old?: AnyObject): string[] {
  const isChanged = old?.metadata.generation !== object.metadata.generation;
  return isChanged ? (strategy.warnings?.(object) ?? []) : [];
}

/**
 * Validates a write to the status subresource against the schema and the kind's allowed status transitions.
 */
export function validateStatus(served: ServedKind, object: AnyObject, old: AnyObject): void {
  const { kind, schema } = served;
  // The rules and admission rely on the spec's defaults, which an object from an earlier version can lack.
  schema.applyDefaults(object);
  // The schema of a custom kind can relate the status to other fields, or have changed since the spec was written.
  const isAccepted =
    kind.storageVersion === undefined && schema.hasValidFields(object, ['metadata', 'status']);
  const broken = isAccepted ? [] : newCauses(served, { object, old }, (each) => schema.validate(each));
  if (broken.length > 0) throw invalid(kind, object, broken);
  kind.strategy.applyStatusDefaults?.(object);
  const causes = newCauses(
    served,
    { object, old },
    (each) => kind.strategy.validateStatus?.(each, old) ?? [],
  );
  if (causes.length > 0) throw invalid(kind, object, causes);
}

function invalid(kind: AnyKind, object: AnyObject, causes: readonly Cause[]): ApiError {
  const { name, generateName } = object.metadata;
  const complete = causes.slice(0, maxCauses).map((cause) => completeCause(cause, object));
  return invalidError(kind, shortText(name ?? generateName ?? ''), complete);
}

function shortText(value: unknown): string {
  return typeof value === 'string' ? value.slice(0, 1000) : JSON.stringify(value)?.slice(0, 100);
}
