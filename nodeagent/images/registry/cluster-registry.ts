/**
 * Pulls stored images through the API server, with the node's own certificate.
 *
 * Invariant: a stored image is requested from no other registry, mirror or node. On the node it is private to
 * its namespace, and has a name that no other image can have.
 */

import { type ImagePin, imagePinsOf } from '../../../api/kinds/images/image-pins.ts';
import { registryRoot, repositoryOf } from '../../../api/kinds/images/registry-names.ts';
import { formatReference, type ImageName, parseReference } from '../../../api/kinds/tasks/image-reference.ts';
import type { Task } from '../../../api/kinds/tasks/task.ts';
import { RegistryClient } from '../../../api/registry/registry-client.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { requestServer } from '../../../client/transport/server-request.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { ResolvedImage } from '../image-resolve.ts';

/** What the API server recorded about an image of a task, and the task's namespace. */
export interface StoredSource extends ImagePin {
  namespace: string;
}

/** The registry host in the names of stored images on a node. The agent never resolves it in DNS. */
const registry = 'gantry.internal';

export function storedSourceOf({ metadata }: Task, image: string): StoredSource | undefined {
  const pin = imagePinsOf(metadata).get(image);
  return pin && { ...pin, namespace: metadata.namespace ?? '' };
}

/** Returns the reference under which the node keeps an image of the task. */
export function referenceOnNode(task: Task, image: string): string {
  const stored = storedSourceOf(task, image);
  const name = stored?.digest === undefined ? undefined : parseReference(image);
  return stored && name ? formatReference(storedName(name, stored)) : image;
}

/** Returns the name of a stored image on the node. */
export function storedName(name: ImageName, { namespace, digest }: StoredSource): ImageName {
  return { registry, repository: `${namespace}/${repositoryOf(name)}`, digest };
}

/** Returns the namespace and repository of a name that `storedName` gave, or undefined for any other name. */
export function storedRepositoryOf(reference: string): string | undefined {
  const name = parseReference(reference);
  return name?.registry === registry ? name.repository : undefined;
}

/** Returns the namespace's entry in an image's access list. The prefix distinguishes it from credential entries. */
export function namespaceFingerprint({ namespace, namespaceUid }: StoredSource): string {
  return `namespace-${sha256Hex(`${namespace}/${namespaceUid}`)}`;
}

/** `name` is a result of `storedName`. */
export function resolveStoredImage(
  config: ClusterConfig,
  { repository, digest = '' }: ImageName,
): ResolvedImage {
  const client = new RegistryClient({
    exchange: ({ pathname: path }, { method, headers, signal }) =>
      requestServer(config, { method, path, headers, signal }),
    isStrict: () => true,
  });
  const endpoint = { url: `https://${registry}${registryRoot}`, repository };
  return { namedDigest: digest, from: { endpoint }, others: [], client };
}
