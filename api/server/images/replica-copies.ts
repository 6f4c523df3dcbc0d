/**
 * Copies versions from one replica of the registry to another, with the requests of an ordinary pull and push.
 *
 * Invariant: a replica gets a manifest only after everything that the manifest lists. Content stays in its repository,
 * so a copy shows a namespace nothing that it could not read before.
 */
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { poll } from '../../../lib/poll.ts';
import {
  isReplicatedClaim,
  manifestMediaTypes,
  replicatedAnnotation,
} from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../meta/api-error.ts';
import { readBody } from '../../meta/bounded-body.ts';
import { maxManifestBytes } from '../../registry/digests.ts';
import type { Backend } from '../call.ts';
import type { ApiRequest } from '../http/request.ts';
import type { Decision } from '../writes/proposal.ts';
import { servedKind } from './image-records.ts';
import { type PushedManifest, parseManifest } from './pushed-manifest.ts';
import {
  hasJustFailed,
  type RegistryResponse,
  registryWaitMs,
  requestRegistry,
  retryMs,
  UnreachableRegistryError,
  unreachableForMs,
} from './registry-connection.ts';
import { ensureRegistry, wantedCopies } from './registry-job.ts';
import { isMember, isOnSharedStorage, keyOfReplica, type Replica, replicasOf } from './registry-replicas.ts';

export interface CopyTarget {
  backend: Backend;
  /** The repository's path in docker-registry. */
  root: string;
  /** The name of the replica that receives the copy. */
  replica: string;
  signal: AbortSignal;
}

/** A push stops waiting for a replica that has been starting or unreachable for so long. */
const patienceMs = 60_000;
const maxFailedCopies = 3;

/** The blobs that are being copied. A client that timed out and pushes again waits for the same copy. */
const copying = new Map<string, Promise<void>>();

/**
 * Copies a pushed version from `first` to the other running members, and waits for a second member if one can be
 * expected. Returns the names of the replicas that have the version, and whether the version survives the loss of a
 * node. Throws ApiError RequestEntityTooLarge if a volume is full.
 */
export async function copyPushedVersion(
  { backend, root, replica: first, signal }: CopyTarget,
  digest: string,
): Promise<{ holders: string[]; isSafe: boolean }> {
  const { cache, clock, logger } = backend;
  const holders = [first];
  const failedCopies = new Map<string, number>();
  const isWanting = (replica: Replica): boolean =>
    isMember(replica) &&
    !holders.includes(replica.name) &&
    (failedCopies.get(replica.name) ?? 0) < maxFailedCopies;
  const isExpected = (replica: Replica): boolean =>
    (replica.task ? unreachableForMs(backend, replica) : clock.now() - replica.startedMs) < patienceMs;
  const isSafe = (): boolean =>
    holders.length >= wantedCopies ||
    replicasOf(cache).some((each) => each.name === first && isOnSharedStorage(each));
  const advance = async (): Promise<boolean> => {
    await ensureRegistry(backend, wantedCopies);
    for (const replica of replicasOf(cache).filter((each) => each.task && isWanting(each)))
      try {
        if (hasJustFailed(backend, replica) && (isSafe() || !isExpected(replica))) continue;
        // The copy goes on if the client disconnects, so that a large layer arrives however often the client times out.
        await copyVersion(
          { backend, root, replica: replica.name, signal: new AbortController().signal },
          digest,
        );
        holders.push(replica.name);
      } catch (error) {
        if (hasReason(error, 'RequestEntityTooLarge')) throw error;
        if (error instanceof UnreachableRegistryError) continue;
        logger.warn(
          { replica: replica.name, err: error },
          'cannot copy a pushed image to a replica of the registry',
        );
        failedCopies.set(replica.name, (failedCopies.get(replica.name) ?? 0) + 1);
      }
    if (isSafe()) return true;
    // A node may have been found dead during the copy, so look for a replacement before giving up.
    await ensureRegistry(backend, wantedCopies);
    return !replicasOf(cache).some((each) => isWanting(each) && isExpected(each));
  };
  await poll(advance, { clock, signal, intervalMs: retryMs, timeoutMs: registryWaitMs.user });
  signal.throwIfAborted();
  return { holders, isSafe: isSafe() };
}

/** Records on a replica's claim whether another replica has all its images. Returns whether that changed the claim. */
export async function markReplicated(backend: Backend, name: string, value: boolean): Promise<boolean> {
  const { kind } = servedKind(backend, names.PersistentVolumeClaim);
  const claim = backend.cache.kind(kind).get(keyOfReplica(name));
  if (!claim || claim.fact(isReplicatedClaim) === value) return false;
  const decide: Decision = (current) => {
    const object = current.parse();
    object.metadata.annotations = { ...object.metadata.annotations, [replicatedAnnotation]: String(value) };
    return { type: 'put', object };
  };
  await backend.objects.change(kind, claim.key, decide, { dryRun: false }).catch(undefinedIfNotFound);
  return true;
}

/** Gives the replica whatever it lacks of a version. Throws ApiError, with the reason NotFound if no replica has a part. */
export async function copyVersion(target: CopyTarget, digest: string): Promise<void> {
  const path = `manifests/${digest}`;
  const found = await read(target, path);
  const type = String(found.headers['content-type']);
  const body = await readBody(found.body as AsyncIterable<Buffer>, maxManifestBytes);
  await copyParts(target, parseManifest(body, type));
  await write(target, `${target.root}/${path}`, { method: 'PUT', headers: { 'content-type': type }, body });
}

/** Gives the replica the blobs or the platforms that a manifest lists. */
export async function copyParts(
  target: CopyTarget,
  { blobs, manifests = [] }: PushedManifest,
): Promise<void> {
  for (const digest of new Set(manifests))
    if (!(await has(target, `manifests/${digest}`))) await copyVersion(target, digest);
  for (const digest of new Set(blobs)) {
    if (await has(target, `blobs/${digest}`)) continue;
    const key = `${target.replica} ${target.root} ${digest}`;
    if (!copying.has(key))
      copying.set(
        key,
        copyBlob(target, digest).finally(() => copying.delete(key)),
      );
    await copying.get(key);
  }
}

async function copyBlob(given: CopyTarget, digest: string): Promise<void> {
  const done = new LinkedAbort(given.signal);
  const target = { ...given, signal: done.signal };
  try {
    const source = await read(target, `blobs/${digest}`);
    const { location } = (await write(target, `${target.root}/blobs/uploads/`, { method: 'POST' })).headers;
    await write(target, `${location}&digest=${digest}`, {
      method: 'PUT',
      headers: {
        'content-type': 'application/octet-stream',
        'content-length': String(source.headers['content-length']),
      },
      bodyStream: () => source.body as AsyncIterable<Buffer>,
    });
  } finally {
    // Closes the source's response if the upload has failed.
    done.abort();
    done.release();
  }
}

function requestOf({ signal }: CopyTarget, url: string, fields: Partial<ApiRequest>): ApiRequest {
  return {
    method: 'GET',
    url,
    headers: { accept: manifestMediaTypes.join(', ') },
    body: Buffer.alloc(0),
    signal,
    ...fields,
  };
}

async function has(target: CopyTarget, path: string): Promise<boolean> {
  const { backend, root, replica } = target;
  const request = requestOf(target, `${root}/${path}`, { method: 'HEAD' });
  return (await requestRegistry(backend, request, { waitMs: 0, replica })).status === 200;
}

/** Reads from any replica that has the content. */
async function read(target: CopyTarget, path: string): Promise<RegistryResponse> {
  const response = await requestRegistry(target.backend, requestOf(target, `${target.root}/${path}`, {}), {
    waitMs: 0,
  });
  if (response.status === 200) return response;
  throw new ApiError('NotFound', `no running replica of the image registry has ${path}`);
}

async function write(
  target: CopyTarget,
  url: string,
  fields: Partial<ApiRequest>,
): Promise<RegistryResponse> {
  const { backend, replica } = target;
  const response = await requestRegistry(backend, requestOf(target, url, fields), { waitMs: 0, replica });
  if (response.status < 300) return response;
  const reason = response.body.toString().slice(0, 200).trim();
  throw new ApiError(
    'ServiceUnavailable',
    `${replica} refused a copy with status ${response.status}: ${reason}`,
  );
}
