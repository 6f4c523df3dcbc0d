/**
 * Verifies key-based cosign signatures: the Sigstore bundles of cosign 3, and the `.sig` tags of earlier versions.
 *
 * Invariant: the registry is not trusted. An image passes only if a given key signed a payload that names the
 * image's digest and declares itself a signature, as opposed to an attestation such as a scan report.
 */
import { verify } from 'node:crypto';
import { isJsonObject, tryParseJson } from '../../lib/json.ts';
import { isDigest } from '../kinds/tasks/image-digest.ts';
import { undefinedIfNotFound } from '../meta/api-error.ts';
import { sha256 } from './digests.ts';

/** Reads one repository. The methods throw ApiError NotFound for missing content. */
export interface RepositoryReader {
  digest(tag: string): Promise<string>;
  manifest(reference: string): Promise<Buffer>;
  blob(digest: string): Promise<Buffer>;
  /** Returns undefined if the registry lacks the referrers API. */
  referrers(digest: string): Promise<Buffer | undefined>;
}

type ContentReader = Omit<RepositoryReader, 'digest'>;

interface Signature {
  signed: Buffer;
  value: Buffer;
}

/** The most entries to read from a list, to bound the work that a registry can cause. The last are the newest. */
const maxEntries = 32;
const maxSignatureBytes = 256 * 1024;
const bundleType = 'application/vnd.dev.sigstore.bundle';
const statementType = 'application/vnd.in-toto+json';
const signaturePredicate = 'https://sigstore.dev/cosign/sign/v1';
const indexType = 'application/vnd.oci.image.index.v1+json';

/** The tag of the list of referrers in a registry without the referrers API. */
const referrersTag = (digest: string): string => digest.replace(':', '-');
const signatureTag = (digest: string): string => `${referrersTag(digest)}.sig`;
export const indexRecordTag = (digest: string): string => `${referrersTag(digest)}.index`;

export async function checkSignatures(
  repository: RepositoryReader,
  digest: string,
  publicKeys: readonly string[],
): Promise<'verified' | 'unsigned' | 'untrusted'> {
  let isSigned = false;
  for (const find of [bundleSignatures, tagSignatures])
    for await (const { signed, value } of find(repository, digest)) {
      if (publicKeys.some((key) => verify('sha256', signed, key, value))) return 'verified';
      isSigned = true;
    }
  return isSigned ? 'untrusted' : 'unsigned';
}

/** Returns the manifests, with their tags, that give another repository the same signatures. */
export async function signatureManifests(
  repository: ContentReader,
  digest: string,
): Promise<{ reference: string; bytes: Buffer }[]> {
  const manifests: unknown[] = [];
  for await (const { referrer } of bundlesOf(repository, digest)) manifests.unshift(referrer);
  const list = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: indexType, manifests }));
  const tagged = await repository.manifest(signatureTag(digest)).catch(undefinedIfNotFound);
  return [
    ...(manifests.length > 0 ? [{ reference: referrersTag(digest), bytes: list }] : []),
    ...(tagged ? [{ reference: signatureTag(digest), bytes: tagged }] : []),
  ];
}

/**
 * Returns an artifact that holds the index of a multi-platform image as a layer. A copy of one platform stores it under
 * `indexRecordTag`, because the signatures name the index, and a registry accepts an index only with all its platforms.
 */
export function indexRecordOf(index: Buffer): { manifest: Buffer; blobs: Buffer[] } {
  const empty = Buffer.from('{}');
  const descriptor = (mediaType: string, bytes: Buffer): object => ({
    mediaType,
    digest: sha256(bytes),
    size: bytes.length,
  });
  const manifest = {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config: descriptor('application/vnd.oci.empty.v1+json', empty),
    layers: [descriptor('application/vnd.gantry.index-record.v1+json', index)],
  };
  return { manifest: Buffer.from(JSON.stringify(manifest)), blobs: [empty, index] };
}

/** Returns the digest of the recorded index, if that index lists the image. A signature of the index then covers it. */
export async function recordedIndexOf(
  repository: ContentReader,
  digest: string,
): Promise<string | undefined> {
  const record = await repository.manifest(indexRecordTag(digest)).catch(undefinedIfNotFound);
  const [layer] = entries(tryParseJson(record), 'layers');
  const index = await contentOf(layer, (reference) => repository.blob(reference));
  const listed = field(tryParseJson(index), 'manifests');
  const isListed = Array.isArray(listed) && listed.some((entry) => textAt(entry, 'digest') === digest);
  return index && isListed ? sha256(index) : undefined;
}

/** Yields the referrers that hold a Sigstore bundle, each with the descriptor of that bundle. */
async function* bundlesOf(
  repository: ContentReader,
  digest: string,
): AsyncGenerator<{ referrer: unknown; layer: unknown }> {
  const index =
    (await repository.referrers(digest)) ??
    (await repository.manifest(referrersTag(digest)).catch(undefinedIfNotFound));
  for (const referrer of entries(tryParseJson(index), 'manifests')) {
    const manifest = await contentOf(referrer, (reference) => repository.manifest(reference));
    const [layer] = entries(tryParseJson(manifest), 'layers');
    if (textAt(layer, 'mediaType').startsWith(bundleType)) yield { referrer, layer };
  }
}

async function* bundleSignatures(repository: RepositoryReader, digest: string): AsyncGenerator<Signature> {
  for await (const { layer } of bundlesOf(repository, digest)) {
    const bundle = await contentOf(layer, (reference) => repository.blob(reference));
    yield* envelopeSignatures(field(tryParseJson(bundle), 'dsseEnvelope'), digest);
  }
}

function envelopeSignatures(envelope: unknown, digest: string): Signature[] {
  const payload = Buffer.from(textAt(envelope, 'payload'), 'base64');
  const statement = tryParseJson(payload);
  const subjects = entries(statement, 'subject').map(
    (subject) => `sha256:${textAt(subject, 'digest', 'sha256')}`,
  );
  if (textAt(statement, 'predicateType') !== signaturePredicate || !subjects.includes(digest)) return [];
  // DSSE signs the payload together with its type and length.
  const prefix = `DSSEv1 ${statementType.length} ${statementType} ${payload.length} `;
  // A Sigstore bundle has exactly one signature.
  const [signature] = entries(envelope, 'signatures');
  return [
    {
      signed: Buffer.concat([Buffer.from(prefix), payload]),
      value: Buffer.from(textAt(signature, 'sig'), 'base64'),
    },
  ];
}

async function* tagSignatures(repository: RepositoryReader, digest: string): AsyncGenerator<Signature> {
  const manifest = await repository.manifest(signatureTag(digest)).catch(undefinedIfNotFound);
  for (const layer of entries(tryParseJson(manifest), 'layers')) {
    const signed = await contentOf(layer, (reference) => repository.blob(reference));
    const claim = field(tryParseJson(signed), 'critical');
    if (!signed || textAt(claim, 'type') !== 'cosign container image signature') continue;
    if (textAt(claim, 'image', 'docker-manifest-digest') !== digest) continue;
    yield {
      signed,
      value: Buffer.from(textAt(layer, 'annotations', 'dev.cosignproject.cosign/signature'), 'base64'),
    };
  }
}

/** Reads a descriptor's content. Returns undefined if it is missing, or too large for a signature, like an SBOM. */
async function contentOf(
  descriptor: unknown,
  read: (digest: string) => Promise<Buffer>,
): Promise<Buffer | undefined> {
  const [digest, size] = [textAt(descriptor, 'digest'), field(descriptor, 'size')];
  if (!isDigest(digest) || typeof size !== 'number' || size > maxSignatureBytes) return undefined;
  const content = await read(digest).catch(undefinedIfNotFound);
  return content?.length === size ? content : undefined;
}

function field(value: unknown, name: string): unknown {
  return isJsonObject(value) ? value[name] : undefined;
}

function textAt(value: unknown, ...path: string[]): string {
  const found = path.reduce(field, value);
  return typeof found === 'string' ? found : '';
}

function entries(value: unknown, name: string): unknown[] {
  const found = field(value, name);
  return Array.isArray(found) ? found.slice(-maxEntries).reverse() : [];
}
