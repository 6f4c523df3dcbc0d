/**
 * Stores the blobs and manifests of a plan in the cluster's registry. Each blob passes through a file, so that a failed
 * upload repeats no download. A later copy skips the blobs that arrived, and resumes the downloads that had begun.
 */
import { setMaxListeners } from 'node:events';
import { createReadStream } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repositoryPath } from '../../../api/kinds/images/registry-names.ts';
import { ApiError, hasReason, type Status } from '../../../api/meta/api-error.ts';
import { formatMebibytes } from '../../../api/meta/quantity.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { requestServer, type ServerRequest } from '../../../client/transport/server-request.ts';
import { systemClock } from '../../../lib/clock.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { readAll } from '../../../lib/read-all.ts';
import { succeeds } from '../../../lib/succeeds.ts';
import { type Descriptor, indexEntries, parseManifest } from '../../../nodeagent/images/image-manifest.ts';
import { downloadBlob } from '../../../nodeagent/images/registry/download.ts';
import type { CopyPlan, PlannedManifest } from './copy-plan.ts';
import type { ImageSource } from './image-source.ts';
import { type Retrying, withRetries } from './retries.ts';

export interface TransferRequest extends Retrying {
  config: ClusterConfig;
  namespace: string;
  repository: string;
  /** Whether the image is a copy from the registry that its name refers to. */
  isMirror: boolean;
  /** Keeps unfinished downloads. If it is unset or read-only, they are in the temporary directory until the copy ends. */
  cacheDirectory?: string | undefined;
}

const blobsAtOnce = 3;
const progressIntervalMs = 2000;

/** Throws ApiError. */
export async function transferImage(
  source: ImageSource,
  plan: CopyPlan,
  request: TransferRequest,
): Promise<void> {
  const images = plan.manifests.filter(({ bytes }) => !indexEntries(bytes));
  const listed = images
    .map(({ bytes }) => parseManifest(bytes))
    .flatMap((each) => [each.config, ...each.layers]);
  const blobs = new Map(listed.map((blob) => [blob.digest, blob]));
  for (const body of plan.ownBlobs) {
    const blob = { digest: sha256(body), size: body.length };
    await uploadBlob(request, blob, body);
    blobs.delete(blob.digest);
  }
  await transferBlobs(source, [...blobs.values()], request);
  let warning: string | undefined;
  for (const manifest of plan.manifests) warning = (await putManifest(request, manifest)) ?? warning;
  if (warning !== undefined) request.onOutput(`Warning: ${warning}`);
}

async function transferBlobs(
  source: ImageSource,
  blobs: Descriptor[],
  given: TransferRequest,
): Promise<void> {
  const failed = new AbortController();
  const request = { ...given, signal: AbortSignal.any([given.signal, failed.signal]) };
  setMaxListeners(0, request.signal);
  const report = progressOf(blobs, request);
  const parts = request.cacheDirectory && join(request.cacheDirectory, 'tmp');
  const inCache = async (directory: string): Promise<string> => {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return mkdtemp(join(directory, 'copy-'));
  };
  const cached = parts ? await inCache(parts).catch(() => undefined) : undefined;
  const scratch = cached ?? (await mkdtemp(join(tmpdir(), 'gantry-copy-')));
  const transfer = async (blob: Descriptor): Promise<void> => {
    const onBytes = (bytes: number): void => report(blob, bytes);
    const file = `part-${blob.digest.replace(':', '-')}`;
    const [path, saved] = [join(scratch, file), join(scratch, cached ? '..' : '.', file)];
    if (await withRetries(request, () => hasBlob(request, blob, source.mountFrom))) {
      onBytes(blob.size);
      return rm(saved, { force: true });
    }
    // The rename is atomic, so only one of several concurrent copies takes over an unfinished download.
    await succeeds(rename(saved, path));
    try {
      await withRetries(request, () => download(source, blob, { path, signal: request.signal, onBytes }));
      await uploadBlob(request, blob, () => createReadStream(path));
      await rm(path);
    } catch (error) {
      await succeeds(rename(path, saved));
      throw error;
    }
  };
  const slots = new InFlightLimit(blobsAtOnce);
  await Promise.all(
    blobs.map((blob) => slots.run(() => transfer(blob).catch((error: unknown) => failed.abort(error)))),
  );
  await rm(scratch, { recursive: true, force: true });
  failed.signal.throwIfAborted();
}

function progressOf(
  blobs: readonly Descriptor[],
  { onOutput, clock = systemClock }: Retrying,
): (blob: Descriptor, bytes: number) => void {
  const total = formatMebibytes(blobs.reduce((sum, { size }) => sum + size, 0));
  const received = new Map<Descriptor, number>();
  let reportedMs = clock.monotonicMs();
  return (blob, bytes) => {
    received.set(blob, bytes);
    if (clock.monotonicMs() - reportedMs < progressIntervalMs) return;
    reportedMs = clock.monotonicMs();
    onOutput(`${formatMebibytes([...received.values()].reduce((sum, each) => sum + each))} of ${total}`);
  };
}

/** Tries each place in turn, because a mirror may have the manifest and lack a blob. */
async function download(
  { blobOpeners }: ImageSource,
  blob: Descriptor,
  options: Parameters<typeof downloadBlob>[2],
): Promise<void> {
  let problem: unknown;
  for (const open of blobOpeners)
    try {
      return await downloadBlob((offset) => open(blob.digest, offset, options.signal), blob, options);
    } catch (error) {
      problem ??= error;
      if (!hasReason(error, 'NotFound', 'Unauthorized', 'Forbidden', 'ServiceUnavailable')) break;
    }
  throw problem;
}

/** Returns whether the repository has the blob, after linking it from `mountFrom` if possible. */
async function hasBlob(
  request: TransferRequest,
  { digest }: Descriptor,
  mountFrom?: string,
): Promise<boolean> {
  const { config, namespace, repository, signal } = request;
  const blobs = `${repositoryPath(namespace, repository)}/blobs`;
  if (mountFrom === undefined) {
    const response = await requestServer(config, { method: 'HEAD', path: `${blobs}/${digest}`, signal });
    return response.resume().statusCode === 200;
  }
  const path = `${blobs}/uploads/?${new URLSearchParams({ mount: digest, from: mountFrom })}`;
  const { status, headers } = await send(request, { method: 'POST', path });
  if (status === 202) await send(request, { method: 'DELETE', path: headers.location! });
  return status === 201;
}

function uploadBlob(
  request: TransferRequest,
  { digest, size }: Pick<Descriptor, 'digest' | 'size'>,
  body: ServerRequest['body'],
): Promise<void> {
  const path = `${repositoryPath(request.namespace, request.repository)}/blobs/uploads/`;
  const headers = { 'content-type': 'application/octet-stream', 'content-length': String(size) };
  return withRetries(request, async () => {
    const { location } = (await send(request, { method: 'POST', path })).headers;
    await send(request, { method: 'PUT', path: `${location}&digest=${digest}`, headers, body });
  });
}

/** Returns the server's warning, if there is one. */
async function putManifest(
  request: TransferRequest,
  { reference, bytes }: PlannedManifest,
): Promise<string | undefined> {
  const { namespace, repository, isMirror } = request;
  // Only the OCI format may omit its media type.
  const ociType = `application/vnd.oci.image.${indexEntries(bytes) ? 'index' : 'manifest'}.v1+json`;
  const headers = { 'content-type': String(JSON.parse(bytes.toString()).mediaType ?? ociType) };
  const path = `${repositoryPath(namespace, repository)}/manifests/${reference}${isMirror ? '?mirror' : ''}`;
  const response = await withRetries(request, () =>
    send(request, { method: 'PUT', path, headers, body: bytes }),
  );
  return /^299 - "(.*)"$/.exec(response.headers.warning ?? '')?.[1];
}

async function send(
  { config, signal }: TransferRequest,
  fields: Omit<ServerRequest, 'signal'>,
): Promise<{ status: number; headers: IncomingHttpHeaders }> {
  const response = await requestServer(config, { ...fields, signal });
  const { statusCode: status = 500, headers } = response;
  const body = await readAll(response);
  if (status < 300) return { status, headers };
  const { errors, ...failure } =
    tryParseJson<Partial<Status> & { errors?: { code: string; message: string }[] }>(body) ?? {};
  const [first] = errors ?? [];
  // A registry that has restarted no longer knows the upload, which then has to begin again.
  if (first?.code.startsWith('BLOB_UPLOAD'))
    throw new ApiError('ServiceUnavailable', `the cluster's registry lost the upload: ${first.message}`);
  throw ApiError.fromStatus({ message: first?.message, ...failure }, status);
}
