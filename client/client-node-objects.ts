/**
 * Lets callers pass objects from @kubernetes/client-node, such as `V1Pod` and `V1Deployment`, to the client's
 * write methods. These types are recognized by their structure. The SDK therefore does not depend on that
 * package or on its type declarations.
 */
import type { Resource } from '../api/kinds/resources.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';

/**
 * Lets client methods such as `create` and `update` accept objects typed with @kubernetes/client-node, such
 * as V1Pod. Those methods declare their parameter as a union: `GantryType | ClientNodeObject<Model>`.
 *
 * If `Model` is a client-node type, this type is `Model`. Otherwise it is `never`, which leaves only Gantry's
 * type in the union, so a malformed object is still a compile error. A client-node type is recognized by its
 * `metadata.creationTimestamp`, which is a Date instead of a string.
 */
export type ClientNodeObject<Model> = Model extends { metadata?: infer Metadata }
  ? 'creationTimestamp' extends keyof NonNullable<Metadata>
    ? Date extends NonNullable<Metadata>['creationTimestamp']
      ? Model
      : never
    : never
  : never;

/**
 * @kubernetes/client-node renames some API fields: for example, `from` becomes `_from`. This set lists the
 * kinds that have such fields, as `group/Kind`.
 */
const kindsWithRenamedFields = new Set([
  '/LimitRange',
  'apiextensions.k8s.io/CustomResourceDefinition',
  'networking.k8s.io/NetworkPolicy',
  'resource.k8s.io/ResourceSlice',
]);

/**
 * Converts an object to its API form, filling in `apiVersion`, `kind` and `metadata`, which client-node
 * objects may lack. Dates need no conversion, because JSON encodes them in RFC 3339.
 */
export function wireObject(resource: Resource<KubeObject>, value: unknown): KubeObject {
  const {
    apiVersion = resource.apiVersion,
    kind = resource.kind,
    metadata = {},
    ...rest
  } = value as KubeObject;
  const object = { apiVersion, kind, metadata, ...rest } as KubeObject & { spec?: unknown };
  if (object.spec && kindsWithRenamedFields.has(`${resource.group}/${resource.kind}`))
    object.spec = withWireNames(object.spec);
  return object;
}

/** Fields whose values are arbitrary user data. Keys inside them are never renamed, even if they look like `_from`. */
const userData = new Set(['default', 'enum', 'example']);

/**
 * Restores the API names of the fields that client-node has renamed, such as `_from`. The server would
 * otherwise drop these fields as unknown. That would be dangerous: a NetworkPolicy rule that loses its `from`
 * field allows traffic from all sources.
 */
function withWireNames(value: unknown, parent?: string): unknown {
  if (Array.isArray(value)) return value.map((item) => withWireNames(item));
  if (typeof value !== 'object' || value === null || value instanceof Date) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, child]) => {
      // Do not rename the keys under a CRD schema's `properties`. The user chose them, and may really have a field
      // named `_default`.
      if (parent === 'properties') return [key, withWireNames(child)];
      const name = wireName(key);
      return [name, userData.has(name) ? child : withWireNames(child, name)];
    }),
  );
}

function wireName(key: string): string {
  if (/^_(from|default|enum|int)$/.test(key)) return key.slice(1);
  return key.startsWith('x_kubernetes_') ? key.replaceAll('_', '-') : key;
}
