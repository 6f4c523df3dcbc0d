/** Lists objects without their contents, which may be large or confidential. */
import type { Resource } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { collectionPath } from '../../client/resource-path.ts';

export async function listMetadata(
  client: Pick<Client, 'raw'>,
  resource: Resource<KubeObject>,
  { namespace, signal }: { namespace: string | undefined; signal?: AbortSignal | undefined },
): Promise<{ items: KubeObject[] }> {
  const accept = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';
  const list = await client.raw(collectionPath(resource, namespace), { accept, signal });
  return list as { items: KubeObject[] };
}
