/**
 * Converts a CRD schema to the schema format of the built-in kinds. The conversion adds ObjectMeta and
 * disallows additional properties, so that unknown fields are pruned. It also rewrites OpenAPI's numeric
 * bounds and nullable fields in JSON Schema syntax.
 */

import { mapValues } from '../../../lib/maps.ts';
import { rounded } from '../../meta/exact-integers.ts';
import { apiVersionOf, type KindNames } from '../names.ts';
import { objectMetaShape } from '../shapes.ts';
import type { CustomSchema } from './custom-schema.ts';

type Schema = Record<string, unknown>;

export function servedSchema(names: KindNames, root: CustomSchema): Schema {
  const { metadata, ...properties } = root.properties ?? {};
  const served = structure({ ...root, type: 'object', properties });
  return {
    ...served,
    required: [...new Set([...(root.required ?? []), 'metadata'])],
    properties: {
      ...typeMeta([apiVersionOf(names)], [names.kind]),
      metadata: metadataSchema(metadata),
      ...(served['properties'] as Schema),
    },
  };
}

function typeMeta(apiVersions?: string[], kinds?: string[]): Schema {
  return {
    apiVersion: {
      type: 'string',
      description: 'APIVersion defines which API group and version this object belongs to.',
      ...(apiVersions ? { enum: apiVersions } : {}),
    },
    kind: { type: 'string', description: 'The kind of this object.', ...(kinds ? { enum: kinds } : {}) },
  };
}

/**
 * Returns the ObjectMeta schema, extended with the CRD's own constraints on metadata. A CRD may constrain
 * only `name` and `generateName`.
 */
function metadataSchema(given: CustomSchema | undefined): Schema {
  const shape = objectMetaShape as unknown as { properties: Schema };
  if (!given?.properties) return shape;
  const named = Object.entries(given.properties).map(([name, rules]) => [
    name,
    { ...(shape.properties[name] as Schema), ...condition(rules) },
  ]);
  return { ...shape, properties: { ...shape.properties, ...Object.fromEntries(named) } };
}

/**
 * Converts one node of a CRD's structural schema. The structural schema is the part that declares fields, and
 * so determines which fields are pruned.
 */
function structure(schema: CustomSchema): Schema {
  const { properties, additionalProperties, items, ...rest } = schema;
  const node: Schema = { ...condition(rest), ...(items ? { items: structure(items) } : {}) };
  const open = schema['x-kubernetes-preserve-unknown-fields'] === true;
  const isObject = schema.type === 'object' || properties !== undefined;
  if (isObject) node['properties'] = mapValues(properties ?? {}, structure);
  if (typeof additionalProperties === 'object') {
    delete node['properties'];
    node['additionalProperties'] = structure(additionalProperties);
  } else if (isObject && !open && additionalProperties !== true) node['additionalProperties'] = false;
  if (schema['x-kubernetes-embedded-resource'] === true) embed(node);
  if (schema['x-kubernetes-int-or-string'] === true) node['type'] = ['integer', 'string'];
  // An untyped field that preserves unknown fields accepts any value, including null.
  if (open && schema.type === undefined && !isObject) node['nullable'] = true;
  return node;
}

/** Adds apiVersion, kind and metadata to the schema of an embedded resource. */
function embed(node: Schema): void {
  node['properties'] = {
    ...typeMeta(),
    metadata: objectMetaShape,
    ...(node['properties'] as Schema | undefined),
  };
  node['required'] = [
    ...new Set([...((node['required'] as string[] | undefined) ?? []), 'apiVersion', 'kind']),
  ];
}

/** Converts OpenAPI value constraints to their JSON Schema equivalents. */
function condition(schema: CustomSchema): Schema {
  const {
    exclusiveMinimum,
    exclusiveMaximum,
    minimum,
    maximum,
    format,
    properties,
    items,
    nullable,
    ...rest
  } = schema;
  const { allOf, anyOf, oneOf, not, ...plain } = rest;
  // Objects are validated with rounded integers, but a default must keep its digits.
  const node: Schema = { ...rounded(plain), ...('default' in plain && { default: plain.default }) };
  Object.assign(
    node,
    bound('minimum', rounded(minimum), exclusiveMinimum),
    bound('maximum', rounded(maximum), exclusiveMaximum),
  );
  // Remove `format: quantity` from the CRD's schema. Gantry's API server would treat such a field as a
  // resource quantity, which the CRD's author does not intend.
  if (format !== undefined && format !== 'quantity') node['format'] = format;
  if (nullable === true)
    Object.assign(node, { nullable }, schema.enum ? { enum: [...rounded(schema.enum), null] } : {});
  if (properties) node['properties'] = mapValues(properties, condition);
  if (items) node['items'] = condition(items);
  for (const [keyword, branches = []] of Object.entries({ allOf, anyOf, oneOf })) {
    const kept = branches.filter((branch) => !namesTypes(branch));
    if (kept.length > 0) node[keyword] = kept.map(condition);
  }
  if (not) node['not'] = condition(not);
  return node;
}

/**
 * Returns whether a schema branch declares a type, as in `anyOf: [{type: integer}, {type: string}]`. Such
 * branches are redundant, because x-kubernetes-int-or-string already allows both types.
 */
function namesTypes({ type, anyOf = [] }: CustomSchema): boolean {
  return type !== undefined || (anyOf.length > 0 && anyOf.every(namesTypes));
}

/**
 * Converts an OpenAPI bound to JSON Schema. For example, `minimum: 0, exclusiveMinimum: true` becomes
 * `exclusiveMinimum: 0`.
 */
function bound(word: 'minimum' | 'maximum', limit: unknown, exclusive: unknown): Schema {
  if (limit === undefined) return {};
  return exclusive === true
    ? { [word === 'minimum' ? 'exclusiveMinimum' : 'exclusiveMaximum']: limit }
    : { [word]: limit };
}
