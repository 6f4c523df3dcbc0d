/** Maps registry requests to permissions on the subresources of a StoredImage. */
import { imagePinsAnnotation, imagePinsOf } from '../../kinds/images/image-pins.ts';
import { storedImageName } from '../../kinds/images/image-versions.ts';
import { registryRoot, repositoryOf } from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import { parseReference } from '../../kinds/tasks/image-reference.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { ResourceAttributes } from '../access/authorize.ts';
import type { AuthenticatedRequest } from '../http/request.ts';
import { anonymousUser, nodeNameOf, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import {
  hasRegistryHost,
  parseGarbagePath,
  parseRegistryPath,
  type Repository,
} from './registry-protocol.ts';

export function registryPermission(
  { request: { method }, path, user }: AuthenticatedRequest,
  { backend: { cache } }: { backend: { cache: WatchCache } },
): ResourceAttributes | 'granted' {
  if (user.name === anonymousUser.name) throw new ApiError('Unauthorized', 'Unauthorized');
  // Any authenticated user may read the root path, which clients request to check their credentials.
  if (path === registryRoot) return 'granted';
  const namespace = parseGarbagePath(method, path);
  if (namespace !== undefined) {
    const { group, plural: resource } = names.StoredImage;
    return { user, verb: 'delete', group, resource, subresource: 'content', namespace };
  }
  const target = parseRegistryPath(method, path);
  if (target.endpoint === 'blobs/uploads' || method === 'PUT') {
    const push = contentPermission(user, 'create', target);
    // Pushing a name with a registry host needs its own permission: policies that trust that host would admit the
    // image.
    return hasRegistryHost(target) ? { ...push, subresource: 'qualified' } : push;
  }
  if (method === 'DELETE') return contentPermission(user, 'delete', target);
  const node = nodeNameOf(user);
  return node !== undefined && isUsedOn(cache, node, target)
    ? 'granted'
    : contentPermission(user, 'get', target);
}

export function contentPermission(
  user: User,
  verb: string,
  { namespace, repository }: Repository,
): ResourceAttributes {
  const { group, plural: resource } = names.StoredImage;
  return {
    user,
    verb,
    group,
    resource,
    subresource: 'content',
    namespace,
    name: storedImageName(repository),
  };
}

/** Returns whether an unfinished task on the node runs an image of the repository. */
function isUsedOn(cache: WatchCache, node: string, { namespace, repository }: Repository): boolean {
  for (const cached of cache.kind(names.Task).list({ namespace })) {
    if (!cached.bytes.includes(imagePinsAnnotation) || !cached.bytes.includes(`"${node}"`)) continue;
    const { metadata, spec, status } = cached.parse<Task>();
    if (spec.nodeName !== node || isTerminal(status.phase)) continue;
    const images = [...imagePinsOf(metadata).keys()].flatMap((image) => parseReference(image) ?? []);
    if (images.some((name) => repositoryOf(name) === repository)) return true;
  }
  return false;
}
