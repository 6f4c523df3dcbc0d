/**
 * Looks up the types of a kind's fields. The types come from a CustomResourceDefinition among the manifests
 * being applied, or else from the API server's OpenAPI schema.
 */
import type { CustomResourceDefinition } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { ApiResource } from '../objects/discovery.ts';
import { schemaReader } from '../objects/documented-schema.ts';
import { type OpenApiSchema, SchemaReader } from '../objects/openapi-schema.ts';
import type { FieldType } from './ambiguous-scalars.ts';
import type { Manifest } from './manifest.ts';

/** Caches the schemas, so that each API version is fetched only once. */
export class DocumentedTypes {
  readonly #client: Client;
  readonly #manifests: readonly Manifest[];
  readonly #readers = new Map<string, Promise<SchemaReader>>();

  constructor(client: Client, manifests: readonly Manifest[]) {
    this.#client = client;
    this.#manifests = manifests;
  }

  /** Returns the field types of a resource, or undefined if it has no schema. */
  async of(resource: ApiResource): Promise<FieldType | undefined> {
    const defined = this.#definedSchema(resource);
    if (defined) return typeOf(new SchemaReader({}), defined);
    const { apiVersion } = resource;
    const known = this.#readers.get(apiVersion) ?? schemaReader(this.#client, resource);
    this.#readers.set(apiVersion, known);
    const type = known.then((reader) => {
      const schema = reader.kindSchema(resource);
      return schema && typeOf(reader, schema);
    });
    return type.catch(undefinedIfNotFound);
  }

  #definedSchema({ group, kind, version }: ApiResource): OpenApiSchema | undefined {
    for (const { object } of this.#manifests) {
      if (object.kind !== 'CustomResourceDefinition') continue;
      const { spec } = object as Partial<CustomResourceDefinition>;
      if (spec?.group !== group || spec.names?.kind !== kind || !Array.isArray(spec.versions)) continue;
      return spec.versions.find(({ name }) => name === version)?.schema?.openAPIV3Schema as OpenApiSchema;
    }
    return undefined;
  }
}

function typeOf(reader: SchemaReader, schema: OpenApiSchema): FieldType {
  return {
    isText: reader.resolved(schema).type === 'string',
    of(name) {
      const member = reader.member(schema, name);
      return member && typeOf(reader, member);
    },
  };
}
