/**
 * Decides where a build gets each base image: from the namespace's stored images, from the images that were
 * loaded onto the nodes, or from its registry. The cache holds the first two under names with their digest, so
 * that builds for other clusters and namespaces never pick them up.
 */
import { join } from 'node:path';
import { repositoryOf } from '../../api/kinds/images/registry-names.ts';
import { formatReference, type ImageName } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { requestNode } from '../../client/transport/node-request.ts';
import { messageOf } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { buildah, type ToolRequest, withPrivateDirectory } from './build-tools.ts';
import { findOnNodes, findStored, type NodeImage } from './cluster-images.ts';
import { nativePlatform } from './evaluate.ts';
import { inspectImage } from './local-images.ts';
import { qualifiedName, withRegistryLogin } from './registry-access.ts';
import type { LocalImage } from './stage.ts';

/** Has the builder's node pull an image. `save` writes it into a directory, in the layout of buildah's `dir:`. */
export type WithNodeImage = <T>(
  wanted: { name: ImageName; always: boolean },
  use: (image: { digest: string; save(directory: string): Promise<void> }) => Promise<T>,
) => Promise<T>;

export interface BaseRequest extends ToolRequest {
  /** Whether to check registries for newer versions of base images that are in the cache. */
  pull?: boolean;
  /** Set in a builder's task. */
  withNodeImage?: WithNodeImage;
}

interface PlatformRequest extends BaseRequest {
  platform: string;
}

/** Returns a function that adds an image to the cache. Within one build, a name always gives the same image. */
export function baseImages(request: BaseRequest): (name: ImageName, platform: string) => Promise<LocalImage> {
  const images = new Map<string, Promise<LocalImage>>();
  return (name, platform) => {
    const key = `${formatReference(name)} ${platform}`;
    if (!images.has(key)) images.set(key, imageOf({ ...request, platform }, name));
    return images.get(key)!;
  };
}

async function imageOf(request: PlatformRequest, name: ImageName): Promise<LocalImage> {
  const { image, version } = await findStored(request, name);
  if (version && !(image?.mirror && request.pull)) {
    const pinned = { ...name, digest: version.digest };
    return cached(request, pinned, () => pullStored(request, pinned));
  }
  const loaded = await findOnNodes(request, name);
  if (loaded && !loaded.isPulled)
    return cached(request, { ...name, digest: loaded.digest }, () => pullFromNode(request, loaded));
  const failure = `cannot pull the base image ${formatReference(name)}`;
  if (image && !image.mirror)
    throw new ApiError(
      'NotFound',
      `${failure}: the namespace stores ${image.repository}, but not this version; see 'gantry image list'`,
    );
  const { withNodeImage, platform, signal, onOutput } = request;
  if (!withNodeImage || platform !== nativePlatform) return pullFromRegistry(request, name);
  try {
    return await pullThroughNode(request, name, withNodeImage);
  } catch (error) {
    signal.throwIfAborted();
    // The cache can have an image that the node has deleted, and only tasks resolve the names of Services.
    onOutput(`Warning: ${messageOf(error)}; trying from the build's task`);
    return pullFromRegistry(request, name).catch(() => {
      signal.throwIfAborted();
      const advice = `if only your machine can pull it, run 'gantry image copy ${formatReference(name)} -n ${request.namespace}'`;
      throw new ApiError(
        'BadRequest',
        `${failure}: ${messageOf(error).replace(/^failed to pull image \S+ /, '')}; ${advice}`,
      );
    });
  }
}

function pullThroughNode(
  request: PlatformRequest,
  name: ImageName,
  withImage: WithNodeImage,
): Promise<LocalImage> {
  const failure = `cannot add ${formatReference(name)} to the build cache`;
  request.onOutput(`Getting ${formatReference(name)} from the node`);
  return withImage({ name, always: request.pull ?? false }, ({ digest, save }) =>
    cached(request, { ...name, digest }, () =>
      withPrivateDirectory(async (directory) => {
        await save(directory);
        const id = await buildah(request, { args: ['pull', '--quiet', `dir:${directory}`], failure });
        if (!name.digest) await buildah(request, { args: ['tag', id, qualifiedName(name)], failure });
        return id;
      }),
    ),
  );
}

async function pullFromRegistry(request: PlatformRequest, name: ImageName): Promise<LocalImage> {
  const known = request.pull
    ? undefined
    : await inspectImage(request, qualifiedName(name)).catch(() => undefined);
  // Check the platform: the cache has one image for each name, and a build for another platform may have pulled it.
  if (known && `${request.platform}/`.startsWith(`${known.platform}/`)) return known;
  const args = ['pull', '--policy=always', `--platform=${request.platform}`, qualifiedName(name)];
  const failure = `cannot pull the base image ${formatReference(name)}`;
  return inspectImage(request, await buildah(request, { args, failure, onLine: request.onOutput }));
}

/** Returns the image from the build cache. On a miss, calls `fetch`, which must pull the image and return its ID. */
async function cached(
  request: PlatformRequest,
  name: ImageName & { digest: string },
  fetch: () => Promise<string>,
): Promise<LocalImage> {
  const tag = [name.digest.slice(-32), ...request.platform.split('/')].join('-');
  const local = `localhost/cluster/${repositoryOf(name)}:${tag}`;
  const known = await inspectImage(request, local).catch(() => undefined);
  if (known) return known;
  const failure = `cannot add ${formatReference(name)} to the build cache`;
  await buildah(request, { args: ['tag', await fetch(), local], failure });
  return inspectImage(request, local);
}

function pullStored(request: PlatformRequest, name: ImageName): Promise<string> {
  return withRegistryLogin(request, ({ urlOf, flags, env }) =>
    buildah(request, {
      args: [
        'pull',
        '--quiet',
        ...flags.map((flag) => `--${flag}`),
        `--platform=${request.platform}`,
        urlOf(name),
      ],
      env,
      failure: `cannot pull the base image ${formatReference(name)} from the cluster`,
    }),
  );
}

function pullFromNode(request: BaseRequest, { node, digest }: NodeImage): Promise<string> {
  const { config, signal, dial } = request;
  return withPrivateDirectory(async (directory) => {
    const archive = join(directory, 'image.tar');
    // The agent finds the image by its digest, and gives it this name in the archive.
    const path = `/images/archive?reference=localhost/loaded/${digest.slice(-32)}@${digest}`;
    await pipeToFile(await requestNode(config, node, { method: 'GET', path, signal, dial }), archive);
    const failure = `cannot copy a base image from node ${node.metadata.name}`;
    return buildah(request, { args: ['pull', '--quiet', `oci-archive:${archive}`], failure });
  });
}
