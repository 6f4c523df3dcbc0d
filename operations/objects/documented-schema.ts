/** Fetches the OpenAPI v3 schemas that the server publishes. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { ApiResource } from './discovery.ts';
import { SchemaReader } from './openapi-schema.ts';

/**
 * Returns a reader for the schemas of the resource's API version. Throws ApiError NotFound if there are none.
 */
export async function schemaReader(
  client: Client,
  { group, version }: Pick<ApiResource, 'group' | 'version'>,
): Promise<SchemaReader> {
  const path = group === '' ? `api/${version}` : `apis/${group}/${version}`;
  const index = (await client.raw('/openapi/v3')) as { paths: Record<string, { serverRelativeURL: string }> };
  const url = index.paths[path]?.serverRelativeURL;
  if (url === undefined) throw new ApiError('NotFound', `the server publishes no OpenAPI schema for ${path}`);
  return new SchemaReader((await client.raw(url)) as ConstructorParameters<typeof SchemaReader>[0]);
}
