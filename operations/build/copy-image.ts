/**
 * Copies an image from its registry into a namespace of the cluster, for nodes that cannot reach the registry.
 * skopeo runs on this machine, with the user's registry credentials, proxies and registries.conf.
 */
import { storedImageName } from '../../api/kinds/images/image-versions.ts';
import { repositoryOf } from '../../api/kinds/images/registry-names.ts';
import { StoredImage } from '../../api/kinds/resources.ts';
import { formatReference } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { skopeo, type ToolRequest } from './build-tools.ts';
import { findOnNodes, findStored, requireReference } from './cluster-images.ts';
import { hasContent, preparePush, qualifiedName, withRegistryLogin } from './registry-access.ts';

export interface CopyRequest extends ToolRequest {
  image: string;
  /** Whether to copy the image even if the cluster has it. An image that users built or pushed is never overwritten. */
  always?: boolean;
}

/** Needs the permission to create StoredImages, which only administrators have by default. Throws ApiError. */
export async function copyImage(request: CopyRequest): Promise<{ copied: boolean }> {
  const { client, namespace, always, onOutput } = request;
  const name = requireReference(request.image);
  const [reference, repository] = [formatReference(name), repositoryOf(name)];
  const { image, version } = await findStored(request, name);
  const isOwn = image !== undefined && !image.mirror;
  if ((isOwn || !always) && (await (version ? hasContent(request, name) : findOnNodes(request, name))))
    return { copied: false };
  if (isOwn)
    throw new ApiError(
      'NotFound',
      `the namespace stores its own image ${repository}, but not ${reference}; build it, or see 'gantry image list'`,
    );
  onOutput(`Copying ${qualifiedName(name)} into the cluster`);
  await preparePush(request, name);
  const metadata = { namespace, name: storedImageName(repository) };
  // Create the StoredImage first, marked as a mirror. Otherwise the push would create it without the mark, and
  // the copy would count as an image that the namespace built.
  const created = await client
    .create(StoredImage, { metadata, repository, mirror: true })
    .catch(undefinedIf('AlreadyExists'));
  // A digest may be that of a multi-platform image, and stays valid only if all platforms are copied.
  const exact = name.digest === undefined ? [] : ['--all', '--preserve-digests'];
  try {
    await withRegistryLogin(request, ({ urlOf, flags, env }) =>
      skopeo(request, {
        args: [
          'copy',
          '--remove-signatures',
          ...exact,
          ...flags.map((flag) => `--dest-${flag}`),
          `docker://${qualifiedName(name)}`,
          urlOf(name),
        ],
        env,
        failure: `cannot copy ${reference} from ${name.registry}`,
      }),
    );
  } catch (error) {
    // Delete the empty StoredImage, or an image that the user later builds under this name would count as a mirror.
    const preconditions = { resourceVersion: created?.metadata.resourceVersion };
    if (created) await client.delete(StoredImage, metadata, { preconditions }).catch(() => {});
    throw error;
  }
  return { copied: true };
}
