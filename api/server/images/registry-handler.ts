/**
 * Serves authorized requests under /v2 (docs/design/0080). docker-registry stores manifests and blobs by digest.
 * Tags are only in the StoredImage, so that tasks can be created while the registry is down.
 *
 * Invariant: requests to docker-registry are built from checked parts, and name only repositories for which the
 * user was authorized. A version is recorded only after docker-registry has all of it, on two machines if the
 * cluster has them.
 */

import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { sha256Hex } from '../../../lib/sha256.ts';
import {
  findVersion,
  isUntagged,
  storedImageName,
  withoutReference,
  withVersion,
} from '../../kinds/images/image-versions.ts';
import {
  imageRegistry,
  manifestMediaTypes,
  registryRoot,
  repositoryPath,
  storageName,
} from '../../kinds/images/registry-names.ts';
import type { ImageVersion } from '../../kinds/images/stored-image.ts';
import { names } from '../../kinds/names.ts';
import { isDigest } from '../../kinds/tasks/image-digest.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import { namespaceUidOf } from '../admission/stored-images.ts';
import type { Backend } from '../call.ts';
import {
  type ApiRequest,
  type ApiResponse,
  type AuthenticatedRequest,
  jsonResponse,
} from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { warningHeaders } from '../responses/object-response.ts';
import { nodeNameOf } from '../user.ts';
import { changeVersions, pinWaitingTasks, versionsOf } from './image-records.ts';
import { hasImageQuota, LimitedUpload } from './limited-upload.ts';
import { discardUpload, freeSpace, waitForCollection } from './namespace-space.ts';
import { contentOf, type PushedManifest, parseManifest } from './pushed-manifest.ts';
import {
  hasJustFailed,
  type RegistryResponse,
  type RegistryTarget,
  registryWaitMs,
  requestRegistry,
} from './registry-connection.ts';
import { ensureRegistry, wantedCopies } from './registry-job.ts';
import { contentPermission } from './registry-permissions.ts';
import {
  parseGarbagePath,
  parseRegistryPath,
  parseRepository,
  type RegistryPath,
  versionHeader,
} from './registry-protocol.ts';
import { hasSeveral, isMember, replicasOf } from './registry-replicas.ts';
import { type CopyTarget, copyParts, copyPushedVersion, markReplicated } from './replica-copies.ts';
import { mayBeCollected } from './retention.ts';

interface RegistryCall extends AuthenticatedRequest, RegistryPath {
  backend: Backend;
  namespaceUid: string;
}

const noBody = Buffer.alloc(0);
const singleCopyWarning =
  "the image is stored on only one node for now; an administrator can run 'gantry doctor'";
const acceptManifests = { accept: manifestMediaTypes.join(', ') };

export async function handleRegistry(backend: Backend, asked: AuthenticatedRequest): Promise<ApiResponse> {
  const { method } = asked.request;
  if (asked.path === registryRoot) {
    if (method !== 'GET' && method !== 'HEAD') throw methodNotAllowed(method);
    return jsonResponse(200, {}, versionHeader);
  }
  const collected = parseGarbagePath(method, asked.path);
  if (collected !== undefined) return collectGarbage(backend, collected);
  const target = parseRegistryPath(method, asked.path);
  // Wait for the cache, because the previous request of the same push may have gone to another API server.
  await backend.cache.waitUntilCurrent();
  const namespaceUid = namespaceUidOf(backend.cache, target.namespace);
  if (namespaceUid === undefined) throw notFound(names.Namespace, target.namespace);
  const call: RegistryCall = { ...asked, ...target, backend, namespaceUid };
  switch (target.endpoint) {
    case 'tags':
      return listTags(call);
    case 'blobs':
      return forward(call, `blobs/${target.reference}`, { headers: headersOf(call, ['range']) });
    case 'blobs/uploads':
      return upload(call);
    case 'manifests':
      if (method === 'PUT') return putManifest(call);
      if (method === 'DELETE') return deleteManifest(call);
      return forward(call, `manifests/${requireVersion(call).digest}`, { headers: acceptManifests });
  }
}

/** Garbage collection makes the namespace's running pushes fail, so it is offered only to namespaces with a quota. */
async function collectGarbage(backend: Backend, namespace: string): Promise<ApiResponse> {
  await backend.cache.waitUntilCurrent();
  const namespaceUid = namespaceUidOf(backend.cache, namespace);
  if (namespaceUid === undefined) throw notFound(names.Namespace, namespace);
  const owner = { backend, namespace, namespaceUid };
  return jsonResponse(200, hasImageQuota(owner) ? { freedBytes: await freeSpace(owner) } : {});
}

function listTags(call: RegistryCall): ApiResponse {
  const { backend, namespace, repository, query } = call;
  const versions = versionsOf(backend, call);
  if (!versions) throw notFound(names.StoredImage, storedImageName(repository));
  const rest = versions
    .flatMap(({ tags = [] }) => tags)
    .filter((tag) => tag > (query.get('last') ?? ''))
    .sort();
  const tags = rest.slice(0, Number(query.get('n') ?? rest.length));
  const next = `<${call.path}?n=${tags.length}&last=${tags.at(-1)}>; rel="next"`;
  const hasMore = tags.length > 0 && tags.length < rest.length;
  return jsonResponse(200, { name: `${namespace}/${repository}`, tags }, hasMore ? { link: next } : {});
}

async function upload(call: RegistryCall): Promise<ApiResponse> {
  const { request, query, reference } = call;
  const passed = new URLSearchParams([
    ...[...query].filter(([name]) => name === '_state' || name === 'digest'),
    ...Object.entries(mountParameters(call)),
  ]);
  const path = `blobs/uploads/${reference}?${passed}`;
  // An upload stays with the replica that began it. A server of an earlier release knew only the first one.
  const target =
    reference === ''
      ? {}
      : { replica: query.get('replica') ?? imageRegistry.name, waitMs: registryWaitMs.node };
  // Forward no body with a GET or DELETE. Node.js would not frame it, so it could pass as a second request.
  if (request.method === 'GET' || request.method === 'DELETE')
    return forward(call, path, { headers: {}, ...target });
  // Force a binary content type. With that of a form, docker-registry would read mount parameters from the body.
  const headers = {
    ...headersOf(call, ['content-length', 'content-range']),
    'content-type': 'application/octet-stream',
  };
  request.allowSlowBody?.();
  const limit = new LimitedUpload(call);
  try {
    await limit.begin(Number(request.headers['content-length'] ?? 0));
    const response = await forward(call, path, {
      headers,
      bodyStream: () => limit.chunks(request),
      ...target,
    });
    if (reference === '') await prepareOtherReplicas(call, response, passed);
    return response;
  } catch (error) {
    // Drain the body first. A client that cannot send its whole layer reports a broken pipe instead of the error.
    await finished(Readable.from(request.bodyStream?.() ?? []).resume()).catch(() => {});
    // Discard the stored part of a refused layer, which would otherwise use up the rest of the quota or the disk.
    if ((limit.refusal || hasReason(error, 'RequestEntityTooLarge')) && reference !== '')
      await discardUpload(call, reference).catch(() => {});
    throw limit.refusal ?? error;
  }
}

/** Starts the second replica while the client uploads, and repeats a mount there, which saves copying the blob later. */
async function prepareOtherReplicas(
  call: RegistryCall,
  first: RegistryResponse,
  query: URLSearchParams,
): Promise<void> {
  const { backend } = call;
  if (!hasSeveral(backend.cache, 'machine')) return;
  await ensureRegistry(backend, wantedCopies);
  if (first.status !== 201 || !query.has('mount')) return;
  for (const replica of replicasOf(backend.cache).filter(isMember))
    if (replica.name !== first.replica && !hasJustFailed(backend, replica))
      await forward(call, `blobs/uploads/?${query}`, { headers: {}, replica: replica.name, waitMs: 0 }).catch(
        () => {},
      );
}

/** Allows a blob to be reused from a repository that the user may pull. Otherwise the client has to upload it. */
function mountParameters({ backend, query, user }: RegistryCall): Record<string, string> {
  const [mount, from] = [query.get('mount') ?? '', parseRepository(query.get('from') ?? '')];
  const namespaceUid = from && namespaceUidOf(backend.cache, from.namespace);
  if (!isDigest(mount) || !from || namespaceUid === undefined) return {};
  if (!authorize(contentPermission(user, 'get', from), backend.grants).allowed) return {};
  return { mount, from: storageName(namespaceUid, storedImageName(from.repository)) };
}

/** With `?mirror`, the image counts as a copy from the registry that its name refers to. */
async function putManifest(call: RegistryCall): Promise<ApiResponse> {
  const { backend, request, reference, namespace } = call;
  await request.receiveBody?.();
  const { body } = request;
  const type = request.headers['content-type']?.split(';')[0] ?? '';
  if (!manifestMediaTypes.includes(type))
    throw new ApiError(
      'BadRequest',
      `unsupported manifest type ${JSON.stringify(type)}; push an OCI or Docker v2 image`,
    );
  const digest = `sha256:${sha256Hex(body)}`;
  if (isDigest(reference) && reference !== digest)
    throw new ApiError('BadRequest', `the manifest has the digest ${digest}, not ${reference}`);
  const manifest = parseManifest(body, type);
  // A new tag for a stored version takes no space.
  if (!findVersion(versionsOf(backend, call), digest)) await new LimitedUpload(call).reserve(body.length);
  const response = await storeManifest(call, { digest, type, manifest });
  if (response.status !== 201) return response;
  const sizes = await blobSizes(call, manifest);
  // On one machine, a second copy would not outlive the first, so the push does not wait for replica-repair.ts to make it.
  const { holders, isSafe } = hasSeveral(backend.cache, 'machine')
    ? await copyPushedVersion(copyTargetOf(call, response), digest)
    : { holders: [response.replica], isSafe: true };
  if (namespaceUidOf(backend.cache, namespace) !== call.namespaceUid)
    throw notFound(names.Namespace, namespace);
  const pushed = {
    digest,
    tags: reference === digest ? [] : [reference],
    pushTime: timestamp(backend.clock.now()),
  };
  await changeVersions(backend, { ...call, isMirror: call.query.has('mirror') }, (versions) =>
    withVersion(versions, { ...pushed, ...contentOf(manifest, sizes, versions) }),
  );
  await requireUncollected(call, { digest, manifest, holders });
  await pinWaitingTasks(call, digest);
  if (holders.length < wantedCopies) await markReplicated(backend, response.replica, false);
  if (!isSafe) Object.assign(response.headers, warningHeaders({ warnings: [singleCopyWarning] }));
  return response;
}

/** Stores the manifest in one replica. After a failover, that replica may first need blobs that another one received. */
async function storeManifest(
  call: RegistryCall,
  { digest, type, manifest }: { digest: string; type: string; manifest: PushedManifest },
): Promise<RegistryResponse> {
  const fields = { headers: { 'content-type': type }, body: call.request.body };
  const response = await forward(call, `manifests/${digest}`, fields);
  if (response.status !== 400 || replicasOf(call.backend.cache).length === 1) return response;
  await copyParts(copyTargetOf(call, response), manifest).catch(undefinedIfNotFound);
  return forward(call, `manifests/${digest}`, { ...fields, replica: response.replica });
}

function copyTargetOf(call: RegistryCall, { replica }: RegistryResponse): CopyTarget {
  return { backend: call.backend, root: rootOf(call), replica, signal: call.request.signal };
}

/** Throws ApiError Conflict if a garbage collection that began before the version was recorded has removed its data. */
async function requireUncollected(
  call: RegistryCall,
  { digest, manifest, holders }: { digest: string; manifest: PushedManifest; holders: readonly string[] },
): Promise<void> {
  const paths = [`manifests/${digest}`];
  // A namespace's garbage collection runs concurrently with pushes, so it may have removed layers of this manifest.
  if (mayBeCollected(call)) {
    await waitForCollection(call);
    paths.push(...new Set(manifest.blobs.map((blob) => `blobs/${blob}`)));
  }
  for (const replica of holders)
    for (const path of paths)
      if ((await forward(call, path, { method: 'HEAD', headers: acceptManifests, replica })).status !== 200)
        throw new ApiError('Conflict', 'garbage collection removed the image during the push; push it again');
}

/** Reads the sizes of the stored blobs for the quota, as docker-registry accepts any size that a manifest states. */
async function blobSizes(call: RegistryCall, { blobs }: PushedManifest): Promise<Map<string, number>> {
  const sizes = new Map<string, number>();
  for (const digest of new Set(blobs)) {
    const { status, headers } = await forward(call, `blobs/${digest}`, { method: 'HEAD', headers: {} });
    if (status !== 200)
      throw new ApiError('BadRequest', `the manifest refers to the blob ${digest}, which was not pushed`);
    sizes.set(digest, Number(headers['content-length']));
  }
  return sizes;
}

/** With `?ifUntagged`, throws ApiError Conflict if the version has a tag or is part of a multi-platform image. */
async function deleteManifest(call: RegistryCall): Promise<ApiResponse> {
  const { digest } = requireVersion(call);
  await changeVersions(call.backend, call, (versions) => {
    if (call.query.has('ifUntagged') && !isUntagged(versions, digest))
      throw new ApiError(
        'Conflict',
        `a tag or a multi-platform image refers to ${call.repository}@${digest}`,
      );
    return withoutReference(versions, call.reference);
  });
  return jsonResponse(202, {});
}

function requireVersion(call: RegistryCall): ImageVersion {
  const { backend, namespace, repository, reference } = call;
  const version = findVersion(versionsOf(backend, call), reference);
  if (version) return version;
  const image = `${repository}${isDigest(reference) ? '@' : ':'}${reference}`;
  throw new ApiError('NotFound', `image ${image} is not stored in the namespace "${namespace}"`);
}

function headersOf({ request }: RegistryCall, passed: readonly string[]): ApiRequest['headers'] {
  return Object.fromEntries(Object.entries(request.headers).filter(([name]) => passed.includes(name)));
}

function rootOf({ namespaceUid, repository }: RegistryCall): string {
  return `${registryRoot}/${storageName(namespaceUid, storedImageName(repository))}`;
}

async function forward(
  call: RegistryCall,
  path: string,
  { replica, waitMs, ...fields }: Pick<ApiRequest, 'headers'> & Partial<ApiRequest & RegistryTarget>,
): Promise<RegistryResponse> {
  const { backend, request, user, namespace, repository } = call;
  const root = rootOf(call);
  const response = await requestRegistry(
    backend,
    { method: request.method, signal: request.signal, url: `${root}/${path}`, body: noBody, ...fields },
    {
      replica,
      waitMs: waitMs ?? (nodeNameOf(user) === undefined ? registryWaitMs.user : registryWaitMs.node),
    },
  );
  const { headers } = response;
  // Only the location of an upload has a query.
  if (typeof headers['location'] === 'string')
    headers['location'] = headers['location']
      .replace(root, repositoryPath(namespace, repository))
      .replace('?', `?replica=${response.replica}&`);
  // A browser must not run a blob as a page, as the dashboard has the same origin. No shared cache may store a blob.
  Object.assign(headers, { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' });
  return response;
}
