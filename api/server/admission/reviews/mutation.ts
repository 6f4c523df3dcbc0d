/**
 * Applies one mutation of a MutatingAdmissionPolicy to an object: merges an ApplyConfiguration or applies a JSON
 * patch, and then fills in defaults.
 *
 * Invariants: the given object is never modified, and the result meets the limits of a request body.
 */
import { InputBudget } from '../../../../lib/bounded-reader.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { copyJson, isJsonObject, type JsonObject, sameJson } from '../../../../lib/json.ts';
import { allOptional, requestFields } from '../../../kinds/access/request-schemas.ts';
import type { Mutation } from '../../../kinds/admission/mutating-admission-policy.ts';
import { closedObject, objectMetaShape, text } from '../../../kinds/shapes.ts';
import { markedValue } from '../../../meta/exact-integers.ts';
import { suggestionText } from '../../../meta/field-path.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { unmergeable } from '../../apply/configuration.ts';
import { merge } from '../../apply/merge.ts';
import { branchFor, shapeOf } from '../../apply/schema-walk.ts';
import { maxBodyBytes } from '../../http/decode-body.ts';
import { fillDefaults } from '../../objects/object-validation.ts';
import { scaleKind } from '../../objects/scale-object.ts';
import { applyOperations, OperationFailure } from '../../patch/json-patch.ts';
import { dropUnsetFields, normalCopy } from '../../protobuf/normal-form.ts';
import { acceptsNull, type JsonSchema, memberSchema } from '../../schema/json-schema.ts';
import { pruneUnknownFields, unknownFields } from '../../schema/unknown-fields.ts';
import { configurationIn, operationsIn } from './patch-values.ts';
import type { Form } from './subject.ts';

/** An object and its stored version, both as the policy sees them. */
export interface Target {
  form: Form;
  object: AnyObject;
  old: AnyObject | undefined;
}

/** A JSON patch has given the object a field or a type that its kind does not have. */
export class UndecodableObject extends Error {}

/**
 * Applies the value of a mutation's expression. Returns `target.object` itself if nothing changes. Throws an Error
 * that describes why the value cannot be applied.
 */
export function mutated(target: Target, { patchType }: Mutation, value: unknown): AnyObject {
  const changed = patchType === 'JSONPatch' ? patched(target, value) : merged(target, configurationIn(value));
  return sameJson(changed, target.object) ? target.object : withDefaults(target, boundedCopy(changed));
}

const scaleSchema = closedObject({
  apiVersion: text(''),
  kind: text(''),
  metadata: objectMetaShape,
  ...allOptional(requestFields['Scale']![1]),
}) as object as JsonSchema;

function schemaOf({ served, kind }: Form): JsonSchema {
  return served?.schema.json ?? (kind === scaleKind ? scaleSchema : {});
}

function patched({ form, object }: Target, value: unknown): AnyObject {
  const operations = operationsIn(value);
  // A custom resource is pruned and validated later, as in Kubernetes.
  const schema = form.served?.kind.storageVersion === undefined ? schemaOf(form) : {};
  const before = copyJson(object);
  // The policy is not to blame for a field that an earlier version has stored, or that admission has added.
  pruneUnknownFields(schema, before);
  const changed = copyJson(before);
  try {
    applyOperations(changed, operations);
  } catch (error) {
    if (!(error instanceof OperationFailure)) throw error;
    if (error.isFailedTest) return object;
    throw new Error(
      `JSON Patch: ${error.operation.op} operation on ${error.operation.path}: ${error.message}`,
    );
  }
  if (changed.apiVersion !== object.apiVersion || changed.kind !== object.kind)
    throw new UndecodableObject('a JSON patch may not change apiVersion or kind');
  if (sameJson(changed, before)) return object;
  const problem = typeProblem([...partsOf(schema, changed)]);
  if (problem) throw new UndecodableObject(problem);
  return changed;
}

function merged({ form, object }: Target, given: JsonObject): AnyObject {
  const schema = schemaOf(form);
  const { apiVersion: _apiVersion, kind: _kind, ...configuration } = given;
  const parts = [...partsOf(schema, configuration)];
  const problem = typeProblem(parts) ?? nullProblem(parts) ?? unmergeable(schema, configuration, '');
  if (problem)
    throw new Error(`error applying patch: failed to convert patch object to typed object: ${problem}`);
  // Merging would replace an atomic value as a whole, and so drop the parts that the policy does not mention.
  const atomics = parts.filter(isAtomic).map(({ path }) => path);
  if (atomics.length > 0)
    throw new Error(
      `error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: ${atomics.slice(0, 20).join(', ')}`,
    );
  return merge(schema, object, configuration) as AnyObject;
}

interface Part {
  schema: JsonSchema;
  value: unknown;
  path: string;
  /** Whether the schema names every field on the path. A path through the key of a map is not declared. */
  isDeclared: boolean;
}

/** Yields a value and everything in it that the schema describes. */
function* partsOf(given: JsonSchema, value: unknown, { path = '', isDeclared = true } = {}): Generator<Part> {
  const schema = branchFor(given, value);
  yield { schema, value, path, isDeclared };
  if (Array.isArray(value) && schema.items)
    for (const [index, item] of value.entries())
      yield* partsOf(schema.items, item, { path: `${path}[${index}]`, isDeclared });
  if (!isJsonObject(value)) return;
  for (const [name, member] of Object.entries(value)) {
    const isField = Object.hasOwn(schema.properties ?? {}, name);
    if (isField || isJsonObject(schema.additionalProperties))
      yield* partsOf(memberSchema(schema, name)!, member, {
        path: `${path}.${name}`,
        isDeclared: isDeclared && isField,
      });
  }
}

function isAtomic({ schema, value, isDeclared }: Part): boolean {
  return isDeclared && typeof value === 'object' && value !== null && shapeOf(schema, value) === 'leaf';
}

/** Describes the first unknown field, or value of the wrong type. Other rules are checked after all mutations. */
function typeProblem(parts: readonly Part[]): string | undefined {
  const [unknown] = unknownFields(parts[0]!.schema, parts[0]!.value);
  if (unknown) return `.${unknown.path}: field not declared in schema${suggestionText(unknown.suggestion)}`;
  for (const { schema, value, path } of parts) {
    const type = typeOf(value);
    const isAccepted = [undefined, type, type === 'integer' && 'number'].includes(schema.type);
    if (!isAccepted && value !== null && value !== undefined)
      return `${path}: expected ${schema.type}, got ${type}`;
  }
  return undefined;
}

function nullProblem(parts: readonly Part[]): string | undefined {
  const found = parts.find(({ schema, value }) => value === null && !acceptsNull(schema));
  return found && `${found.path}: may not be null; remove a field with a JSONPatch`;
}

function typeOf(value: unknown): string {
  if (Number.isInteger(value) || markedValue(value) !== undefined) return 'integer';
  return Array.isArray(value) ? 'array' : typeof value;
}

/** Leaves `managedFields` out, because the API server computes them and they do not count towards the limits. */
function boundedCopy(object: AnyObject): AnyObject {
  const json = JSON.stringify({ ...object, metadata: { ...object.metadata, managedFields: undefined } });
  try {
    const bytes = Buffer.from(json);
    if (bytes.length > maxBodyBytes) throw new Error(`it has more than ${maxBodyBytes} bytes`);
    new InputBudget().countJson(bytes);
  } catch (error) {
    throw new Error(`the mutated object is too large: ${messageOf(error)}`);
  }
  return JSON.parse(json);
}

function withDefaults({ form: { served }, object, old }: Target, changed: AnyObject): AnyObject {
  if (!served) return changed;
  dropUnsetFields(changed);
  fillDefaults(served, changed, old);
  // Admission has checked this annotation before the policies ran, so they can neither set nor drop it.
  const key = served.kind.strategy.admittedAnnotation;
  const admitted = key && object.metadata.annotations?.[key];
  if (key && admitted) changed.metadata.annotations = { ...changed.metadata.annotations, [key]: admitted };
  else if (key) delete changed.metadata.annotations?.[key];
  return normalCopy(changed);
}
