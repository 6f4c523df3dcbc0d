/**
 * Decides where a build gets each base image: from the namespace's stored images, from the images that were
 * loaded onto the nodes, or from its registry. The cache holds the first two under names with their digest, so
 * that builds for other clusters and namespaces never pick them up.
 */
import { join } from 'node:path';
import { repositoryOf } from '../../api/kinds/images/registry-names.ts';
import { formatReference, type ImageName, parseReference } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { requestNode } from '../../client/transport/node-request.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { buildah, type ToolRequest, withPrivateDirectory } from './build-tools.ts';
import { findOnNodes, findStored, type NodeImage } from './cluster-images.ts';
import type { BaseImage } from './dockerfile.ts';
import { qualifiedName, withRegistryLogin } from './registry-access.ts';

export interface BaseRequest extends ToolRequest {
  /** Whether to check registries for newer versions of base images that are in the cache. */
  pull?: boolean;
  /** The platform to build for, such as `linux/arm64`. Defaults to that of this machine. */
  platform?: string;
}

/** Fetches the images that are in the cluster, and returns the flags that point buildah to each image. */
export async function baseImageFlags(request: BaseRequest, images: readonly BaseImage[]): Promise<string[]> {
  const sources = new Map<string, string>();
  for (const { written, image, line } of images) {
    const name = parseReference(image);
    if (!name && image.includes('$')) continue;
    if (!name)
      throw new ApiError(
        'BadRequest',
        `line ${line} of the Dockerfile: ${JSON.stringify(image)} is not a valid image name`,
      );
    const source = sources.get(image) ?? (await sourceOf(request, name));
    // Older versions of buildah look the name up before they substitute variables, and newer ones after.
    sources.set(written, source).set(image, source);
  }
  return [...sources].map(([name, source]) => `--build-context=${name}=docker-image://${source}`);
}

export function platformFlags({ platform }: BaseRequest): string[] {
  return platform === undefined ? [] : [`--platform=${platform}`];
}

async function sourceOf(request: BaseRequest, name: ImageName): Promise<string> {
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
  if (request.pull) {
    const args = ['pull', '--policy=always', ...platformFlags(request), qualifiedName(name)];
    await buildah(request, { args, failure, onLine: request.onOutput });
  }
  return qualifiedName(name);
}

/** Returns the image's name in the cache. `fetch` adds the image to the cache, and returns its ID. */
async function cached(
  request: BaseRequest,
  name: ImageName & { digest: string },
  fetch: () => Promise<string>,
): Promise<string> {
  const tag = [name.digest.slice(-32), ...(request.platform?.split('/') ?? [])].join('-');
  const local = `localhost/cluster/${repositoryOf(name)}:${tag}`;
  const failure = `cannot add ${formatReference(name)} to the build cache`;
  const id = await buildah(request, { args: ['images', '--quiet', local], failure }).catch(() => '');
  if (id === '') await buildah(request, { args: ['tag', await fetch(), local], failure });
  return local;
}

function pullStored(request: BaseRequest, name: ImageName): Promise<string> {
  return withRegistryLogin(request, ({ urlOf, flags, env }) =>
    buildah(request, {
      args: ['pull', '--quiet', ...flags.map((flag) => `--${flag}`), ...platformFlags(request), urlOf(name)],
      env,
      failure: `cannot pull the base image ${formatReference(name)} from the cluster`,
    }),
  );
}

function pullFromNode(request: BaseRequest, { node, digest }: NodeImage): Promise<string> {
  const { config, signal } = request;
  return withPrivateDirectory(async (directory) => {
    const archive = join(directory, 'image.tar');
    // The agent finds the image by its digest, and gives it this name in the archive.
    const path = `/images/archive?reference=localhost/loaded/${digest.slice(-32)}@${digest}`;
    await pipeToFile(await requestNode(config, node, { method: 'GET', path, signal }), archive);
    const failure = `cannot copy a base image from node ${node.metadata.name}`;
    return buildah(request, { args: ['pull', '--quiet', `oci-archive:${archive}`], failure });
  });
}
