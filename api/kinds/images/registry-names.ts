/**
 * Names in the cluster's image registry. The image `team/shop:2` of the namespace `web` is in the repository
 * `team/shop`, which the API server serves under `/v2/web/team/shop`. Pure functions.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';
import { type ImageName, shortName } from '../tasks/image-reference.ts';

/** The name of the registry's Secret, and of the Job and the PersistentVolumeClaim of its first replica. */
export const imageRegistry = { namespace: systemNamespace, name: 'image-registry' };

/** The names that replicas can have. There are two replicas, and more while one is being replaced. */
export const replicaNames: readonly string[] = ['', '-2', '-3', '-4', '-5', '-6', '-7', '-8', '-9'].map(
  (suffix) => `${imageRegistry.name}${suffix}`,
);

/**
 * Annotation on PersistentVolumeClaim, set by the API server. On a claim of the image registry, `true` means that
 * another running replica has all of its images.
 */
export const replicatedAnnotation = 'gantry.dev/images-replicated';

export function isReplicaKey({ namespace, name = '' }: { namespace?: string; name?: string }): boolean {
  return namespace === imageRegistry.namespace && replicaNames.includes(name);
}

/** Returns whether the claim belongs to a replica of the registry that the cluster can lose without losing an image. */
export function isReplicatedClaim({ metadata }: { metadata: ObjectMeta }): boolean {
  return isReplicaKey(metadata) && metadata.annotations?.[replicatedAnnotation] === 'true';
}

/** The claim in which the builds of a namespace share base images, layers and cache mounts. */
export const cacheClaimName = 'gantry-build-cache';

export const registryRoot = '/v2';

/** Paths in the registry's container, which garbage collection needs too. */
export const registryFiles = {
  data: '/data',
  config: '/run/registry/config.yml',
  pid: '/run/registry/pid',
  /** The registry does not start while this file is locked. */
  lock: '/run/registry/lock',
};

/**
 * Shell commands that set `$registry` to the registry's program, or exit. Debian names the program `docker-registry`.
 * Fedora and RHEL keep its original name, `registry`, which an unrelated program could have too.
 */
export const findRegistryProgram = `registry=docker-registry
if ! command -v $registry >/dev/null; then
  registry=registry
  $registry --version 2>/dev/null | grep -q /distribution || { echo "this node has no image registry: install the package docker-registry, or docker-distribution on Fedora" >&2; exit 1; }
fi`;

export const manifestMediaTypes: readonly string[] = [
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
];

/** Returns the repository for an image name. The colon before a port becomes `__`, as paths cannot contain it. */
export function repositoryOf(name: ImageName): string {
  return shortName(name).toLowerCase().replace(':', '__');
}

/** The inverse of `repositoryOf`: returns the image name, without a tag. */
export function imageNameOf(repository: string): string {
  return repository.replace(/^([^/_]+)__(\d+)\//, '$1:$2/');
}

/** A DELETE request frees the space of the namespace's deleted images and unfinished pushes. */
export function garbagePath(namespace: string): string {
  return `${registryRoot}/${namespace}/_garbage`;
}

export function repositoryPath(namespace: string, repository: string): string {
  return `${registryRoot}/${namespace}/${repository}`;
}

/**
 * Returns the name under which docker-registry keeps a StoredImage's data. It contains the namespace's UID, so
 * that a later namespace of the same name starts empty.
 */
export function storageName(namespaceUid: string, storedImage: string): string {
  return `${namespaceUid}.${storedImage}`;
}

/** Returns the directory of a manifest, relative to docker-registry's directory of repositories. */
export function revisionPath(namespaceUid: string, storedImage: string, digest: string): string {
  return `./${storageName(namespaceUid, storedImage)}/_manifests/revisions/${digest.replace(':', '/')}`;
}
