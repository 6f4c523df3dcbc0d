/** Lists and deletes the stored images of a namespace. garbage-collection.ts frees their space. */
import { platformDigests, withoutReference } from '../../api/kinds/images/image-versions.ts';
import { imageNameOf, repositoryOf, repositoryPath } from '../../api/kinds/images/registry-names.ts';
import type { ImageVersion } from '../../api/kinds/images/stored-image.ts';
import {
  Application,
  ControllerRevision,
  Job,
  type Resource,
  StoredImage,
  Task,
} from '../../api/kinds/resources.ts';
import { resourcesWith } from '../../api/kinds/resources-by-trait.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { recordedVersions } from '../history/recorded-versions.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { findStored, requireReference } from './cluster-images.ts';

export interface NamespaceRequest extends NamespaceScope {
  signal: AbortSignal;
}

export interface ListedVersion extends ImageVersion {
  namespace: string;
  /** The image name, without a tag. */
  name: string;
}

/** The kinds that can name an image by digest, including the revisions that a rollback returns to. */
const workloadKinds = new Set<Resource<KubeObject>>([
  Job,
  ...resourcesWith(({ template }) => template && template.type !== 'Task'),
  ControllerRevision,
]);

/** Lists all namespaces if `namespace` is unset. A multi-platform image is one entry. */
export async function listStoredImages(
  client: Client,
  namespace: string | undefined,
): Promise<ListedVersion[]> {
  const { items } = await client.list(StoredImage, { namespace });
  return items.flatMap(({ metadata, repository, versions }) => {
    const platforms = platformDigests(versions);
    return versions
      .filter(({ digest, tags }) => tags?.length || !platforms.has(digest))
      .map((version) => ({ ...version, namespace: metadata.namespace ?? '', name: imageNameOf(repository) }));
  });
}

/** Deletes a tag or a version. Without `force`, throws ApiError Conflict if that would remove a version in use. */
export async function deleteStoredImage(
  request: NamespaceRequest,
  image: string,
  { force }: { force: boolean },
): Promise<void> {
  const { client, namespace, signal } = request;
  const name = requireReference(await withFullDigest(request, image));
  const reference = name.digest ?? name.tag ?? '';
  if (!force) {
    const { image: stored } = await findStored(request, name);
    const broken = digestsBrokenBy(stored?.versions ?? [], reference);
    const users = broken.length > 0 ? await usersByDigest(request) : undefined;
    const user = broken.map((digest) => users?.get(digest)).find(Boolean);
    if (user)
      throw new ApiError('Conflict', `${user} uses the image ${image}; pass --force to delete it anyway`);
  }
  await client.raw(`${repositoryPath(namespace, repositoryOf(name))}/manifests/${reference}`, {
    method: 'DELETE',
    signal,
  });
}

/** Returns the versions that deleting `reference` removes, and the multi-platform images that lose a platform. */
function digestsBrokenBy(versions: readonly ImageVersion[], reference: string): string[] {
  const removed = new Set(versions.map(({ digest }) => digest));
  for (const { digest } of withoutReference(versions, reference)) removed.delete(digest);
  return versions
    .filter(({ digest, manifests = [] }) => [digest, ...manifests].some((each) => removed.has(each)))
    .map(({ digest }) => digest);
}

/** Completes a digest that is abbreviated as in `gantry image list`. */
async function withFullDigest(request: NamespaceRequest, image: string): Promise<string> {
  const [, name, prefix = ''] = /^(.+)@(sha256:[a-f0-9]{12,63})$/.exec(image) ?? [];
  if (name === undefined) return image;
  const { image: stored } = await findStored(request, requireReference(name));
  const matches = (stored?.versions ?? []).filter(({ digest }) => digest.startsWith(prefix));
  if (matches.length === 1) return `${name}@${matches[0]!.digest}`;
  throw new ApiError('NotFound', `${image} matches ${matches.length} stored images; see 'gantry image list'`);
}

/** Deletes the versions without a tag that no workload or its history refers to. Returns their references. */
export async function pruneStoredImages(request: NamespaceRequest): Promise<string[]> {
  const { client, namespace, signal } = request;
  const untagged = (await listStoredImages(client, namespace)).filter(({ tags }) => !tags?.length);
  if (untagged.length === 0) return [];
  const users = await usersByDigest(request);
  const deleted: string[] = [];
  for (const { name, digest, manifests = [] } of untagged) {
    if ([digest, ...manifests].some((each) => users.has(each))) continue;
    const path = `${repositoryPath(namespace, repositoryOf(requireReference(name)))}/manifests/${digest}`;
    try {
      await client.raw(`${path}?ifUntagged`, { method: 'DELETE', signal });
      deleted.push(`${name}@${digest}`);
    } catch (error) {
      // The version was tagged or deleted after it was listed.
      if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
    }
  }
  return deleted;
}

/** Maps each digest that a workload, its history or an unfinished task mentions to the name of one such object. */
async function usersByDigest({ client, namespace, signal }: NamespaceRequest): Promise<Map<string, string>> {
  const users = new Map<string, string>();
  const note = (object: KubeObject, prefix = ''): void => {
    for (const digest of JSON.stringify(object).match(/sha256:[a-f0-9]{64}/g) ?? [])
      if (!users.has(digest))
        users.set(digest, `${prefix}${object.kind.toLowerCase()}/${object.metadata.name}`);
  };
  const tasks = await client.list(Task, { namespace, signal });
  const earlier: KubeObject[] = [];
  for (const resource of workloadKinds)
    for (const workload of (await client.list(resource, { namespace, signal })).items) {
      note(workload);
      // Skip the history of an owned object, because users roll back its owner instead.
      if (controllerOf(workload)) continue;
      const versions = (await recordedVersions(client, { resource, key: workload.metadata })) ?? [];
      earlier.push(...versions.flatMap(({ object }) => object ?? []));
    }
  for (const task of tasks.items) if (!isTerminal(task.status.phase)) note(task);
  for (const object of earlier) note(object, 'an earlier version of ');
  // A server of an earlier release has no applications.
  const applications = await client
    .list(Application, { namespace, signal })
    .catch(undefinedIf('NotFound', 'Forbidden'));
  for (const application of applications?.items ?? []) note(application, 'an earlier release of ');
  return users;
}
