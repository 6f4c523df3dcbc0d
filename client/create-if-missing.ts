/** Creates an object, and leaves it unchanged if it already exists. */
import type { Resource } from '../api/kinds/resources.ts';
import { undefinedIf } from '../api/meta/api-error.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Client, Draft } from './client.ts';

export async function createIfMissing<T extends KubeObject>(
  client: Client,
  resource: Resource<T>,
  draft: Draft<T>,
): Promise<void> {
  await client.create(resource, draft).catch(undefinedIf('AlreadyExists'));
}
