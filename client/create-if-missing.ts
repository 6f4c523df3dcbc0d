/** Creates an object, and leaves it unchanged if it already exists. */
import type { Resource } from '../api/kinds/resources.ts';
import { hasReason } from '../api/meta/api-error.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Client, Draft } from './client.ts';

export async function createIfMissing<T extends KubeObject>(
  client: Client,
  resource: Resource<T>,
  draft: Draft<T>,
): Promise<void> {
  await client.create(resource, draft).catch((error: unknown) => {
    if (!hasReason(error, 'AlreadyExists')) throw error;
  });
}
