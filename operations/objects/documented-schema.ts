/** What the server documents of a kind: its OpenAPI v3 schema. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { ApiResource } from './discovery.ts';
import { SchemaReader } from './openapi-schema.ts';

/** The schemas of the resource's API version. Throws ApiError NotFound. */
export async function schemaReader(
  client: Client,
  { group, version }: Pick<ApiResource, 'group' | 'version'>,
): Promise<SchemaReader> {
  const path = group === '' ? `api/${version}` : `apis/${group}/${version}`;
  const index = (await client.raw('/openapi/v3')) as { paths: Record<string, { serverRelativeURL: string }> };
  const url = index.paths[path]?.serverRelativeURL;
  if (url === undefined) throw new ApiError('NotFound', `the server documents nothing of ${path}`);
  return new SchemaReader((await client.raw(url)) as ConstructorParameters<typeof SchemaReader>[0]);
}
