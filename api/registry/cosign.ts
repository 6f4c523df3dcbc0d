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

/** Reads one repository. The methods throw ApiError NotFound for missing content. */
export interface RepositoryReader {
  digest(tag: string): Promise<string>;
  manifest(reference: string): Promise<Buffer>;
  blob(digest: string): Promise<Buffer>;
  /** Returns undefined if the registry lacks the referrers API. */
  referrers(digest: string): Promise<Buffer | undefined>;
}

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

async function* bundleSignatures(repository: RepositoryReader, digest: string): AsyncGenerator<Signature> {
  const index =
    (await repository.referrers(digest)) ??
    (await repository.manifest(digest.replace(':', '-')).catch(undefinedIfNotFound));
  for (const referrer of entries(tryParseJson(index), 'manifests')) {
    const manifest = await contentOf(referrer, (reference) => repository.manifest(reference));
    const [layer] = entries(tryParseJson(manifest), 'layers');
    if (!textAt(layer, 'mediaType').startsWith(bundleType)) continue;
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
  const manifest = await repository.manifest(`${digest.replace(':', '-')}.sig`).catch(undefinedIfNotFound);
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
