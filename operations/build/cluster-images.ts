/** Looks up an image in the cluster: among the stored images of a namespace, or on the nodes. */
import { findVersion, storedImageName } from '../../api/kinds/images/image-versions.ts';
import { repositoryOf } from '../../api/kinds/images/registry-names.ts';
import type { ImageVersion } from '../../api/kinds/images/stored-image.ts';
import { Node, StoredImage } from '../../api/kinds/resources.ts';
import {
  formatReference,
  type ImageName,
  parseReference,
  pinToDigest,
} from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { requestNode } from '../../client/transport/node-request.ts';
import { messageOf } from '../../lib/errors.ts';
import { readAll } from '../../lib/read-all.ts';
import type { ToolRequest } from './build-tools.ts';

export interface NodeImage {
  node: Node;
  digest: string;
  /** Whether the node pulled the image from a registry. Otherwise it was loaded from an archive. */
  isPulled: boolean;
}

/** Limits a request to a node agent, which would otherwise hang if a firewall drops the connection. */
const agentTimeoutMs = 10_000;

export function requireReference(text: string): ImageName {
  const name = parseReference(text);
  if (name) return name;
  throw new ApiError(
    'BadRequest',
    `${JSON.stringify(text)} is not a valid image name; expected NAME or NAME:TAG with the name in lower case, such as shop:2`,
  );
}

export async function findStored(
  { client, namespace, signal }: Pick<ToolRequest, 'client' | 'namespace' | 'signal'>,
  name: ImageName,
): Promise<{ image?: StoredImage; version?: ImageVersion }> {
  try {
    const image = await client.get(
      StoredImage,
      { namespace, name: storedImageName(repositoryOf(name)) },
      { signal },
    );
    return { image, version: findVersion(image.versions, name.digest ?? name.tag) };
  } catch (error) {
    if (hasReason(error, 'NotFound')) return {};
    throw error;
  }
}

export function hasReadyAgent({ status }: Node): boolean {
  return status.daemonEndpoints !== undefined && isConditionTrue(status.conditions, 'Ready');
}

/** Returns undefined unless the user is an administrator, because node agents refuse all other users. */
export async function findOnNodes(
  { client, config, signal, dial, onOutput }: ToolRequest,
  name: ImageName,
): Promise<NodeImage | undefined> {
  const reference = formatReference(name);
  try {
    const ready = (await client.list(Node, { signal })).items.filter(hasReadyAgent);
    // Fall back to any ready node, because a node's status lists only its largest images, and lags behind a load.
    const node =
      ready.find(({ status }) => status.images?.some(({ names }) => names?.includes(reference))) ?? ready[0];
    if (!node) return undefined;
    const limited = AbortSignal.any([signal, AbortSignal.timeout(agentTimeoutMs)]);
    const response = await requestNode(config, node, {
      method: 'GET',
      path: '/images',
      signal: limited,
      dial,
    });
    const { items } = JSON.parse((await readAll(response)).toString()) as {
      items: { names: string[]; digest: string }[];
    };
    const found = items.find(({ names }) => names.includes(reference));
    return (
      found && { node, digest: found.digest, isPulled: found.names.includes(pinToDigest(name, found.digest)) }
    );
  } catch (error) {
    signal.throwIfAborted();
    if (hasReason(error, 'ServiceUnavailable'))
      onOutput(`Warning: cannot look for ${reference} on the nodes: ${messageOf(error)}`);
    else if (!hasReason(error, 'Forbidden', 'Unauthorized')) throw error;
    return undefined;
  }
}
