/**
 * Builds the OpenAPI v2 document as JSON, for clients other than kubectl: kustomize, client generators, and
 * programs that check whether a custom resource is published. It is derived from the same paths and schemas
 * as OpenAPI v3.
 */
import { mapValues } from '../../../lib/maps.ts';
import { gantryVersion } from '../../kinds/version.ts';
import { definitions, openApiV2Dialect, pathsOf } from './openapi.ts';
import type { PublishedKind } from './request-kinds.ts';

interface Schema {
  type?: string;
  $ref?: string;
}

type Content = Record<string, { schema: Schema }>;

interface Operation {
  parameters: { schema: Schema }[];
  requestBody?: { content: Content; required: boolean };
  responses: Record<string, { description: string; content?: Content }>;
}

type PathItem = Record<string, Operation> & { parameters: Operation['parameters'] };

const produces = ['application/json', 'application/yaml'];

/** The OpenAPI v2 paths and definitions of an aggregated API server. */
export interface AggregatedOpenApi {
  paths: Record<string, unknown>;
  definitions: Record<string, unknown>;
}

/**
 * Returns the JSON response to `GET /openapi/v2`. If an aggregated server defines the same path or type, this
 * server's definition takes precedence.
 */
export function openApiV2Json(
  kinds: readonly PublishedKind[],
  foreign: readonly AggregatedOpenApi[] = [],
): object {
  return {
    swagger: '2.0',
    info: { title: 'Gantry', version: `v${gantryVersion}` },
    paths: Object.fromEntries([
      ...foreign.flatMap(({ paths }) => Object.entries(paths)),
      ...Object.entries(pathsOf(kinds)).map(([path, item]) => [path, pathItem(item as PathItem)]),
    ]),
    definitions: Object.fromEntries([
      ...foreign.flatMap((document) => Object.entries(document.definitions)),
      ...Object.entries(withPlainReferences(definitions(kinds, openApiV2Dialect)) as object),
    ]),
  };
}

function pathItem({ parameters, ...operations }: PathItem): object {
  return {
    ...Object.fromEntries(Object.entries(operations).map(([method, each]) => [method, operation(each)])),
    parameters: parameters.map(parameter),
  };
}

function operation({ parameters, requestBody, responses, ...rest }: Operation): object {
  const body = requestBody && {
    name: 'body',
    in: 'body',
    required: requestBody.required,
    schema: schemaOf(requestBody.content),
  };
  return {
    ...rest,
    consumes: requestBody ? Object.keys(requestBody.content) : ['*/*'],
    produces,
    parameters: [...parameters.map(parameter), ...(body ? [body] : [])],
    responses: mapValues(responses, ({ description, content }) => ({
      description,
      ...(content ? { schema: schemaOf(content) } : {}),
    })),
  };
}

/**
 * Converts a parameter to OpenAPI v2, where the type is a field of the parameter itself rather than a nested
 * `schema`.
 */
function parameter({ schema, ...rest }: { schema: Schema }): object {
  return { ...rest, ...schema };
}

function schemaOf(content: Content): Schema {
  const { schema = {} } = Object.values(content)[0] ?? {};
  const name = schema.$ref?.split('/').at(-1);
  return name === undefined ? schema : { $ref: `${openApiV2Dialect.refPrefix}${name}` };
}

/**
 * Replaces each single-element `allOf` with a plain `$ref`, because OpenAPI v2 clients do not resolve
 * references inside `allOf`.
 */
function withPlainReferences(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withPlainReferences);
  if (typeof value !== 'object' || value === null) return value;
  const { allOf, ...rest } = value as { allOf?: { $ref?: string }[] };
  const $ref = Array.isArray(allOf) && allOf.length === 1 ? allOf[0]?.$ref : undefined;
  const own = $ref === undefined ? value : { ...rest, $ref };
  return Object.fromEntries(Object.entries(own).map(([name, member]) => [name, withPlainReferences(member)]));
}
