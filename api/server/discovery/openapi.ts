/**
 * Derives OpenAPI documents from the kinds' schemas, for `kubectl create`, `apply` and `explain`. OpenAPI v3
 * has one document per API group and version. OpenAPI v2 is a single document, which kubectl 1.27 and 1.28
 * use.
 */
import { isJsonObject } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { apiVersionOf, listKindOf } from '../../kinds/names.ts';
import { gantryVersion } from '../../kinds/version.ts';
import { isQuantitySchema, type JsonSchema, mapSchema } from '../schema/json-schema.ts';
import { openApiPaths } from './openapi-paths.ts';
import { type PublishedKind, subresourceKindsOf } from './request-kinds.ts';

const objectMetaName = 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta';
const quantityName = 'io.k8s.apimachinery.pkg.api.resource.Quantity';
const intOrStringName = 'io.k8s.apimachinery.pkg.util.intstr.IntOrString';

const info = { title: 'Gantry', version: `v${gantryVersion}` };

/**
 * Returns the URL path of a group and version without the leading slash, such as `apis/gantry.dev/v1` or
 * `api/v1`.
 */
function groupVersionPath({ group, version }: Pick<PublishedKind, 'group' | 'version'>): string {
  return group === '' ? `api/${version}` : `apis/${group}/${version}`;
}

/**
 * Returns the response to `GET /openapi/v3`. Each document's URL includes a hash of its content, so clients
 * can cache it indefinitely. The URLs of aggregated APIs (`foreign`) have no hash.
 */
export function openApiV3Index(
  kinds: readonly PublishedKind[],
  foreign: readonly Pick<PublishedKind, 'group' | 'version'>[],
): object {
  const byPath = Map.groupBy(kinds, groupVersionPath);
  const paths = [...byPath].map(([path, served]) => {
    const hash = hashOf(served, path);
    return [path, { serverRelativeURL: `/openapi/v3/${path}?hash=${hash}` }];
  });
  const others = foreign
    .map(groupVersionPath)
    .map((path) => [path, { serverRelativeURL: `/openapi/v3/${path}` }]);
  return { paths: Object.fromEntries([...paths, ...others]) };
}

/**
 * The hash of each document, by its first kind. kubectl reads the index before each apply, so a new CRD must
 * not cause the documents of other API groups to be generated again.
 */
const hashes = new WeakMap<PublishedKind, { kinds: readonly PublishedKind[]; hash: string }>();

function hashOf(kinds: readonly PublishedKind[], path: string): string {
  const known = hashes.get(kinds[0]!);
  if (known?.kinds.length === kinds.length && known.kinds.every((kind, at) => kind === kinds[at]))
    return known.hash;
  const hash = sha256Hex(JSON.stringify(openApiV3Document(kinds, path))).toUpperCase();
  hashes.set(kinds[0]!, { kinds, hash });
  return hash;
}

/** Returns the response to `GET /openapi/v3/<path>`, or undefined if no kind is served under that path. */
export function openApiV3Document(kinds: readonly PublishedKind[], path: string): object | undefined {
  const served = kinds.filter((kind) => groupVersionPath(kind) === path);
  if (served.length === 0) return undefined;
  return {
    openapi: '3.0.0',
    info,
    paths: pathsOf(served),
    components: { schemas: definitions(served, openApiV3) },
  };
}

export function pathsOf(kinds: readonly PublishedKind[]): Record<string, object> {
  return Object.assign({}, ...kinds.map((kind) => openApiPaths(kind, definitionName)));
}

/**
 * The parts of a schema that differ between OpenAPI v2 and v3. `refPrefix` is the prefix of `$ref` values.
 * `oneOf` builds the schema of a value with several possible types, which v2 cannot express directly.
 */
export interface Dialect {
  refPrefix: string;
  oneOf: (...types: string[]) => JsonSchema;
  /**
   * Whether clients of this OpenAPI version reject fields that a schema does not list. If true, a kind that
   * preserves unknown fields has its schema published without `properties`, so that clients accept any field.
   */
  isClosed?: boolean;
}

const openApiV3: Dialect = {
  refPrefix: '#/components/schemas/',
  oneOf: (...types) => ({ oneOf: types.map((type) => ({ type })) }),
};

export const openApiV2Dialect: Dialect = {
  refPrefix: '#/definitions/',
  oneOf: () => ({ type: 'string' }),
  isClosed: true,
};

/** Returns the schema definitions of the kinds, and of the shared types that they reference. */
export function definitions(
  kinds: readonly PublishedKind[],
  { refPrefix, oneOf, isClosed = false }: Dialect,
): Record<string, JsonSchema> {
  const refTo = (name: string): JsonSchema => ({ $ref: `${refPrefix}${name}` });
  const all: Record<string, JsonSchema> = {
    [quantityName]: {
      ...oneOf('string', 'number'),
      description: 'An amount of a resource, such as 500m, 1.5, 64Mi or 2Gi.',
    },
    [intOrStringName]: {
      ...oneOf('integer', 'string'),
      format: 'int-or-string',
      description: 'An integer, or a string such as 25%.',
    },
  };
  for (const kind of new Set([...kinds.flatMap(subresourceKindsOf), ...kinds])) {
    const given = kind.schema as JsonSchema;
    const own = kind.storageVersion === undefined ? mapSchema(given, withOptionalDefaults) : given;
    const {
      properties = {},
      required = [],
      ...schema
    } = documented(isClosed ? withOpenFields(own) : own, refTo);
    // As in Kubernetes, do not mark `metadata` as required, so that the published schema of a custom resource
    // matches its CustomResourceDefinition.
    const ownRequired = required.filter((name) => name !== 'metadata');
    all[objectMetaName] = properties['metadata'] ?? {};
    const named = {
      ...schema,
      ...(ownRequired.length > 0 ? { required: ownRequired } : {}),
      properties: {
        ...properties,
        metadata: described(refTo(objectMetaName), "Standard object's metadata."),
      },
    };
    const isOpen = isClosed && schema['x-kubernetes-preserve-unknown-fields'] === true;
    all[definitionName(kind)] = {
      ...(isOpen ? { type: 'object' } : named),
      'x-kubernetes-group-version-kind': [{ group: kind.group, version: kind.version, kind: kind.kind }],
    };
    if (kind.verbs?.includes('list') ?? true)
      all[`${definitionName(kind)}List`] = listDefinition(kind, refTo(definitionName(kind)));
  }
  return all;
}

/**
 * Returns the OpenAPI definition name of a kind: the upstream name for Kubernetes kinds
 * (`io.k8s.api.core.v1.Node`), or the reversed group for others (`dev.gantry.v1.Job`).
 */
function definitionName({ group, version, kind, storageVersion }: PublishedKind): string {
  if (!group.includes('.')) return `io.k8s.api.${group || 'core'}.${version}.${kind}`;
  if (group.endsWith('.k8s.io') && storageVersion === undefined)
    return `io.k8s.api.${group.split('.')[0]}.${version}.${kind}`;
  return `${group.split('.').reverse().join('.')}.${version}.${kind}`;
}

/** A client that validates manifests itself must not demand a field of a built-in kind that the server fills in. */
function withOptionalDefaults(node: JsonSchema): JsonSchema {
  const { required: all, ...rest } = node;
  const required = all?.filter((name) => node.properties?.[name]?.default === undefined) ?? [];
  return required.length > 0 ? { ...rest, required } : rest;
}

function listDefinition(kind: PublishedKind, item: JsonSchema): JsonSchema {
  return {
    type: 'object',
    description: `A list of objects of kind ${kind.kind}.`,
    required: ['items'],
    properties: {
      apiVersion: { type: 'string', description: apiVersionOf(kind) },
      kind: { type: 'string', description: listKindOf(kind) },
      metadata: {
        type: 'object',
        description: 'Standard list metadata: the resource version and the continue token.',
      },
      items: { type: 'array', description: 'The objects in the list.', items: item },
    },
    'x-kubernetes-group-version-kind': [{ group: kind.group, version: kind.version, kind: listKindOf(kind) }],
  };
}

/**
 * Removes the type and structure of fields that accept unknown members or null, as Kubernetes does in OpenAPI
 * v2. That version can express neither, so kubectl would reject valid objects.
 */
function withOpenFields(root: JsonSchema): JsonSchema {
  const nullables = new Set<JsonSchema | undefined>();
  const open = (node: JsonSchema): JsonSchema => {
    const { type, properties = {}, items, required, nullable, ...rest } = node;
    if (nullable === true) {
      nullables.add(rest);
      return rest;
    }
    if (node['x-kubernetes-preserve-unknown-fields'] === true)
      return type === 'object' || type === 'array' || type === undefined ? rest : { ...rest, type };
    return {
      ...rest,
      ...(type === undefined ? {} : { type }),
      ...(items ? { items } : {}),
      ...(Object.keys(properties).length > 0 ? { properties } : {}),
      ...(required ? { required: required.filter((name) => !nullables.has(properties[name])) } : {}),
    };
  };
  const fields = Object.entries(root.properties ?? {}).map(([name, field]) => [name, mapSchema(field, open)]);
  return { ...root, properties: Object.fromEntries(fields) };
}

/**
 * Converts a JSON schema to OpenAPI form: quantities become references to a named type, null alternatives
 * become `nullable`, and `additionalProperties: false` is removed.
 */
function documented(schema: JsonSchema, refTo: (name: string) => JsonSchema): JsonSchema {
  return mapSchema(schema, (node) => {
    const { additionalProperties, anyOf, ...rest } = node;
    if (isQuantitySchema(node)) return described(refTo(quantityName), node.description);
    if (node['x-kubernetes-int-or-string']) return described(refTo(intOrStringName), node.description);
    const isNullable = anyOf?.some(({ type }) => type === 'null');
    const value = isNullable ? anyOf?.find(({ type }) => type !== 'null') : undefined;
    // Drop `additionalProperties` if it is a boolean, because `kubectl explain` 1.30 and earlier does not
    // accept that.
    const open = isJsonObject(additionalProperties) ? { additionalProperties } : {};
    if (value) return { ...value, ...rest, nullable: true };
    return { ...rest, ...open, ...(anyOf ? { anyOf } : {}) };
  });
}

/**
 * Attaches a description to a `$ref` by wrapping it in `allOf`, because OpenAPI ignores the siblings of a
 * `$ref`.
 */
function described(reference: JsonSchema, description: string | undefined): JsonSchema {
  return description === undefined ? reference : { description, default: {}, allOf: [reference] };
}
