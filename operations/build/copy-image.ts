/**
 * Copies an image into a namespace of the cluster: from its registry, for nodes that cannot reach that registry, or
 * from another namespace. The copy runs no program other than the user's credential helpers, so it works on every
 * system, and in a task.
 */
import { repositoryOf } from '../../api/kinds/images/registry-names.ts';
import { StoredImage } from '../../api/kinds/resources.ts';
import { formatReference } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ToolRequest } from './build-tools.ts';
import { findOnNodes, findStored, requireReference } from './cluster-images.ts';
import { clusterArchitectures, planPlatformCopy, planWholeCopy } from './copy/copy-plan.ts';
import { registrySource, storedSource } from './copy/image-source.ts';
import { transferImage } from './copy/image-transfer.ts';
import { hasContent, qualifiedName, requirePushAccess } from './registry-access.ts';

export interface CopyRequest extends ToolRequest {
  image: string;
  /** Whether to copy the image even if the cluster has it. An image that users built or pushed is never overwritten. */
  always?: boolean;
  clock?: Clock;
}

/** Needs the permission to push the image's name. Throws ApiError. */
export async function copyImage(request: CopyRequest): Promise<{ copied: boolean }> {
  const { client, always, signal, onOutput } = request;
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
  await requirePushAccess(request, name);
  const architectures = await clusterArchitectures(client, signal);
  await explained(request, `cannot copy ${reference} from ${name.registry}`, async () => {
    const source = await registrySource(name, request);
    const plan = await planPlatformCopy(source, name, { ...request, architectures });
    await transferImage(source, plan, { ...request, repository, isMirror: true });
  });
  // An API server of an earlier release does not mark the image during the push.
  const { image: stored } = await findStored(request, name);
  if (stored && !stored.mirror)
    await client.patch(StoredImage, stored.metadata, { type: 'merge', body: { mirror: true } });
  return { copied: true };
}

export interface StoredCopyRequest extends Pick<ToolRequest, 'client' | 'config' | 'namespace' | 'signal'> {
  /** A tag or a digest of a stored image, such as `shop:2`. The copy in `namespace` has the same name. */
  image: string;
  fromNamespace: string;
  onOutput?: ToolRequest['onOutput'];
}

/**
 * Copies a stored image with all its platforms and signatures, and returns its digest, which stays the same. The
 * registry links the layers, so they pass through no client. The caller needs the permission to get and pull the image
 * in `fromNamespace`, and to push it in `namespace`. Throws ApiError, with the reason NotFound for a missing image.
 */
export async function copyStoredImage(given: StoredCopyRequest): Promise<{ digest: string }> {
  const request = { ...given, onOutput: given.onOutput ?? ((): void => {}) };
  const origin = { ...request, namespace: request.fromNamespace };
  const name = requireReference(request.image);
  const described = `${formatReference(name)} from the namespace "${origin.namespace}"`;
  return explained(request, `cannot copy ${described} to "${request.namespace}"`, async () => {
    const { image, version } = await findStored(origin, name);
    if (!image || !version) throw new ApiError('NotFound', 'it is not stored there');
    const { image: target } = await findStored(request, name);
    const source = await storedSource({ ...name, digest: version.digest }, origin);
    await transferImage(source, await planWholeCopy(source, name, request), {
      ...request,
      repository: image.repository,
      isMirror: (target ?? image).mirror === true,
    });
    return { digest: version.digest };
  });
}

async function explained<T>(
  { signal }: { signal: AbortSignal },
  failure: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    signal.throwIfAborted();
    const { reason, message } = asApiError(error);
    throw new ApiError(reason, `${failure}: ${message}`);
  }
}
