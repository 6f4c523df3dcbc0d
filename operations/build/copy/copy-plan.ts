/**
 * Decides which manifests a copy stores: those for the platforms of the cluster's nodes, and the image's signatures.
 *
 * Invariant: a manifest comes after those that it lists, and the image itself comes last. Its name therefore appears
 * in the cluster only when its signatures are there.
 */
import { Node } from '../../../api/kinds/resources.ts';
import type { ImageName } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import {
  indexRecordOf,
  indexRecordTag,
  recordedIndexOf,
  signatureManifests,
} from '../../../api/registry/cosign.ts';
import { sha256 } from '../../../api/registry/digests.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { indexEntries, type PlatformManifest } from '../../../nodeagent/images/image-manifest.ts';
import { compatibleManifests, supportedPlatforms } from '../../../nodeagent/images/platform.ts';
import type { ImageSource } from './image-source.ts';
import type { Retrying } from './retries.ts';

export interface PlannedManifest {
  /** A tag or a digest. */
  reference: string;
  bytes: Buffer;
}

export interface CopyPlan {
  manifests: PlannedManifest[];
  /** Blobs that the source does not have. */
  ownBlobs: Buffer[];
}

const maxIndexDepth = 4;

/** A user who may not list nodes gets the architecture of the API server. */
export async function clusterArchitectures(client: Client, signal: AbortSignal): Promise<string[]> {
  const nodes = await client.list(Node, { signal }).catch(undefinedIf('Forbidden'));
  // Simulated nodes have no agent, and run no image.
  const found = (nodes?.items ?? []).flatMap(({ status }) =>
    status.daemonEndpoints ? status.nodeInfo?.architecture || [] : [],
  );
  if (found.length > 0) return [...new Set(found)];
  const { platform } = (await client.raw('/version', { signal })) as { platform: string };
  return [platform.split('/')[1]!];
}

/** Plans a copy that keeps the image's digest. */
export async function planWholeCopy(
  source: ImageSource,
  name: ImageName,
  request: Retrying,
): Promise<CopyPlan> {
  const { digest, bytes } = source.named;
  const manifests = await signaturesOf(source, digest, request);
  // A stored image may itself be one platform of a signed image.
  const index = source.mountFrom === undefined ? undefined : await recordedIndexOf(source, digest);
  if (index !== undefined) {
    const reference = indexRecordTag(digest);
    manifests.push(...(await signaturesOf(source, index, request)));
    manifests.push({ reference, bytes: await source.manifest(reference) });
  }
  manifests.push(...(await withParts(source, { reference: name.tag ?? digest, bytes })));
  return { manifests, ownBlobs: [] };
}

/** Throws ApiError NotFound if the image suits none of the architectures. */
export async function planPlatformCopy(
  source: ImageSource,
  name: ImageName,
  request: Retrying & { architectures: readonly string[] },
): Promise<CopyPlan> {
  const { named } = source;
  const entries = indexEntries(named.bytes);
  // The digest in a name stays valid only with all platforms. Without platforms in the index, only a node can choose.
  if (name.tag === undefined || !entries?.some(({ platform }) => platform?.architecture))
    return planWholeCopy(source, name, request);
  const chosen = chooseEntries(entries, request);
  const signatures = await signaturesOf(source, named.digest, request);
  const reference = name.tag;
  if (chosen.length > 1) {
    // A signature covers the list of platforms, so only an unsigned list can be shortened.
    const shortened = JSON.stringify({ ...JSON.parse(named.bytes.toString()), manifests: chosen });
    const bytes = signatures.length > 0 ? named.bytes : Buffer.from(shortened);
    return { manifests: [...signatures, ...(await withParts(source, { reference, bytes }))], ownBlobs: [] };
  }
  const { digest } = chosen[0]!;
  const record = signatures.length > 0 ? indexRecordOf(named.bytes) : undefined;
  const manifests = [
    ...signatures,
    ...(record ? [{ reference: indexRecordTag(digest), bytes: record.manifest }] : []),
    ...(await signaturesOf(source, digest, request)),
    ...(await withParts(source, { reference, bytes: await source.manifest(digest) })),
  ];
  return { manifests, ownBlobs: record?.blobs ?? [] };
}

function chooseEntries(
  entries: readonly PlatformManifest[],
  { architectures, onOutput }: Retrying & { architectures: readonly string[] },
): PlatformManifest[] {
  const chosen = new Set<PlatformManifest>();
  const problems: unknown[] = [];
  for (const architecture of architectures)
    try {
      // The nodes' CPU features are unknown here, so choose the variant that needs none.
      const platforms = supportedPlatforms(architecture, () => '');
      chosen.add(compatibleManifests(entries, platforms)[0]!);
    } catch (error) {
      problems.push(error);
    }
  if (chosen.size === 0) throw problems[0];
  for (const problem of problems) onOutput(`Warning: ${messageOf(problem)}`);
  return [...chosen];
}

/** Most images need no signature, so a registry that refuses to list them causes only a warning. */
async function signaturesOf(
  source: ImageSource,
  digest: string,
  request: Retrying,
): Promise<PlannedManifest[]> {
  try {
    const planned: PlannedManifest[] = [];
    for (const manifest of await signatureManifests(source, digest))
      planned.push(...((await withParts(source, manifest).catch(undefinedIfNotFound)) ?? []));
    return planned;
  } catch (error) {
    request.signal.throwIfAborted();
    request.onOutput(
      `Warning: cannot read the image's signatures, so the copy has none: ${messageOf(error)}`,
    );
    return [];
  }
}

async function withParts(
  source: ImageSource,
  manifest: PlannedManifest,
  depth = 0,
): Promise<PlannedManifest[]> {
  if (depth > maxIndexDepth)
    throw new ApiError('BadRequest', `the image's indexes are nested more than ${maxIndexDepth} levels deep`);
  const parts: PlannedManifest[] = [];
  for (const { digest } of indexEntries(manifest.bytes) ?? []) {
    const bytes = await source.manifest(digest);
    parts.push(...(await withParts(source, { reference: sha256(bytes), bytes }, depth + 1)));
  }
  return [...parts, manifest];
}
