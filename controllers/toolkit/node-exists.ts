/** Returns whether the node exists. Queries the API server, because a cache may not have observed a new node yet. */
import { Node } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';

export async function nodeExists(name: string, client: Client): Promise<boolean> {
  return (await client.get(Node, { name }).catch(undefinedIfNotFound)) !== undefined;
}
