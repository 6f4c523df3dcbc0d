/** Has a local cluster pull an image before a deployment. Its nodes share one store, so one of them pulls for all. */
import { Node } from '../../api/kinds/resources.ts';
import { formatReference, type ImageName } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { requestNode } from '../../client/transport/node-request.ts';
import { readAll } from '../../lib/read-all.ts';
import { lines } from '../../lib/terminal/lines.ts';
import type { ToolRequest } from './build-tools.ts';
import { findOnNodes, findStored, hasReadyAgent, type NodeImage } from './cluster-images.ts';
import { hasUserSettings } from './copy/user-registries.ts';
import type { ImageSettings } from './registry-access.ts';

/**
 * Returns undefined if the image has to be copied instead: the namespace stores its name, the user has settings for its
 * registry that nodes do not read, or no node is ready. Throws ApiError.
 */
export async function pullOnNode(
  request: ToolRequest & { always: boolean },
  name: ImageName,
): Promise<NodeImage | undefined> {
  const { client, config, env, always, signal, dial, onOutput } = request;
  if ((await findStored(request, name)).image) return undefined;
  const present = always ? undefined : await findOnNodes(request, name);
  if (present) return present;
  const node = (await client.list(Node, { signal })).items.find(hasReadyAgent);
  if (!node || (await hasUserSettings(name, env))) return undefined;
  const reference = formatReference(name);
  onOutput(`Pulling ${reference}`);
  const path = `/images/pull?${new URLSearchParams({ reference, progress: 'true' })}`;
  for await (const line of lines(await requestNode(config, node, { method: 'POST', path, signal, dial }))) {
    const { error } = JSON.parse(line) as { error?: { message: string } };
    if (error) throw new ApiError('BadRequest', `cannot pull ${reference}: ${error.message}`);
  }
  return findOnNodes(request, name);
}

export async function nodeImageSettings(
  { config, signal, dial }: ToolRequest,
  { node, digest }: NodeImage,
): Promise<ImageSettings> {
  const path = `/images/config?digest=${digest}`;
  return JSON.parse(
    `${await readAll(await requestNode(config, node, { method: 'GET', path, signal, dial }))}`,
  );
}
