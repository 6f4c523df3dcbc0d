/**
 * Reads the schemas of an OpenAPI v3 document, resolving references to find fields, types and descriptions.
 */
import type { ApiResource } from './discovery.ts';

export interface OpenApiSchema {
  type?: string;
  description?: string;
  default?: unknown;
  enum?: unknown[];
  required?: string[];
  properties?: Record<string, OpenApiSchema>;
  additionalProperties?: OpenApiSchema | boolean;
  items?: OpenApiSchema;
  allOf?: OpenApiSchema[];
  $ref?: string;
  'x-kubernetes-group-version-kind'?: { group: string; version: string; kind: string }[];
}

export interface SchemaField {
  name: string;
  schema: OpenApiSchema;
  required: boolean;
}

const refPrefix = '#/components/schemas/';

/** Looks up the schemas in one OpenAPI document. */
export class SchemaReader {
  readonly #schemas: Record<string, OpenApiSchema>;

  constructor(document: { components?: { schemas?: Record<string, OpenApiSchema> } }) {
    this.#schemas = document.components?.schemas ?? {};
  }

  kindSchema({
    group,
    version,
    kind,
  }: Pick<ApiResource, 'group' | 'version' | 'kind'>): OpenApiSchema | undefined {
    return Object.values(this.#schemas).find((schema) =>
      schema['x-kubernetes-group-version-kind']?.some(
        (gvk) => gvk.group === group && gvk.version === version && gvk.kind === kind,
      ),
    );
  }

  /** Returns the fields of an object, of a list's items, or of a map's values, sorted by name. */
  fields(schema: OpenApiSchema): SchemaField[] {
    const { properties = {}, required = [] } = this.#inner(schema);
    return Object.entries(properties)
      .map(([name, field]) => ({ name, schema: field, required: required.includes(name) }))
      .sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /**
   * Returns the schema of the named field. If there is no such field, returns the schema of the values (for a
   * map) or of the items (for a list).
   */
  member(schema: OpenApiSchema, name: string): OpenApiSchema | undefined {
    const { properties = {}, additionalProperties, items } = this.resolved(schema);
    if (Object.hasOwn(properties, name)) return properties[name];
    return typeof additionalProperties === 'object' ? additionalProperties : items;
  }

  /** Returns the type name in kubectl's notation: `[]Container`, `map[string]string`, `Object`, `integer`. */
  typeName(schema: OpenApiSchema): string {
    const { type, items, additionalProperties } = this.resolved(schema);
    const named = refOf(schema)?.split('.').at(-1);
    if (type === 'array') return `[]${items ? this.typeName(items) : 'Object'}`;
    if (typeof additionalProperties === 'object') return `map[string]${this.typeName(additionalProperties)}`;
    if (type === undefined || type === 'object') return named ?? 'Object';
    return named ?? type;
  }

  description(schema: OpenApiSchema): string {
    return schema.description ?? this.resolved(schema).description ?? '';
  }

  /** Returns the innermost schema, after following references and unwrapping lists and maps. */
  #inner(schema: OpenApiSchema): OpenApiSchema {
    const found = this.resolved(schema);
    if (found.items) return this.#inner(found.items);
    if (typeof found.additionalProperties === 'object') return this.#inner(found.additionalProperties);
    return found;
  }

  resolved(schema: OpenApiSchema): OpenApiSchema {
    const name = refOf(schema);
    const target = name === undefined ? undefined : this.#schemas[name];
    return target
      ? { ...this.resolved(target), ...(schema.description ? { description: schema.description } : {}) }
      : schema;
  }
}

/**
 * Returns the name of the schema that this schema refers to. The `$ref` may be set directly on the schema. It
 * may also be wrapped in a single-item `allOf`, which lets the schema have a description next to the
 * reference.
 */
function refOf({ $ref, allOf }: OpenApiSchema): string | undefined {
  const ref = $ref ?? (allOf?.length === 1 ? allOf[0]?.$ref : undefined);
  return ref?.startsWith(refPrefix) ? ref.slice(refPrefix.length) : undefined;
}
