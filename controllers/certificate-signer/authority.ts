/**
 * Certificates for what was asked in PKCS #10: who asks keeps the key. The authority's files are read each time, so that a
 * renewed one counts at once.
 */
import { createPrivateKey, webcrypto } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type {
  Extension,
  JsonGeneralName,
  Pkcs10CertificateRequest,
  SubjectAlternativeNameExtension,
} from '@peculiar/x509';
import type { AskedCertificate } from '../../api/kinds/certificates/signers.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import {
  backdateMs,
  certificatesIn,
  chainOf,
  readCertificate,
  validityOf,
} from '../../api/meta/certificates/certificate.ts';
import { loadX509, serialNumber, type X509 } from '../../api/meta/certificates/x509.ts';

/** Paths, of PEM. */
export interface AuthorityFiles {
  certificate: string;
  key: string;
}

/** PEM; after the certificate come those above it. */
export interface Authority {
  certificate: string;
  key: string;
}

export interface Signing extends AuthorityFiles {
  /** The longest that a certificate is good for. */
  mostSeconds: number;
  /** The store's, if it has an authority of its own and it is here. */
  store?: AuthorityFiles | undefined;
}

export interface Issue {
  usages: readonly string[];
  seconds: number;
  nowMs: number;
  /** Common name instead of the subject that was asked for. */
  commonName?: string;
}

/** A certificate for less loses nothing to it. */
const shortMs = 8 * 3_600_000;

export interface ParsedRequest {
  request: Pick<Pkcs10CertificateRequest, 'subjectName' | 'publicKey'>;
  asked: AskedCertificate;
}

/** `text`: PEM in base64, as a signing request has it. Throws ApiError BadRequest when it is none, or not signed by its key. */
export async function parseRequest(text: string): Promise<ParsedRequest> {
  const x509 = await loadX509();
  let request: Pkcs10CertificateRequest;
  try {
    request = new x509.Pkcs10CertificateRequest(Buffer.from(text, 'base64').toString());
  } catch (error) {
    throw new ApiError('BadRequest', `unable to parse the request: ${(error as Error).message}`);
  }
  if (!(await request.verify(webcrypto).catch(() => false)))
    throw new ApiError('BadRequest', 'the request is not signed by the key that it is for');
  const { subjectName } = request;
  const isNames = (each: object): each is SubjectAlternativeNameExtension =>
    each instanceof x509.SubjectAlternativeNameExtension;
  const names = request.extensions.filter(isNames).flatMap((each) => each.names.toJSON());
  const known = names.filter(isKnown);
  if (known.length < names.length)
    throw new ApiError('BadRequest', 'only DNS, IP, Email and URI subjectAltNames can be signed');
  return {
    request,
    asked: {
      commonName: subjectName.getField('CN')[0] ?? '',
      organizations: subjectName.getField('O'),
      names: known,
    },
  };
}

function isKnown(name: JsonGeneralName): name is AskedCertificate['names'][number] {
  return ['dns', 'ip', 'email', 'url'].includes(name.type);
}

/** PEM, with the chain up to the root. Throws ApiError when the authority cannot be used. */
export async function sign(
  { request, asked }: ParsedRequest,
  { certificate: own, key: keyPem }: Authority,
  { usages, seconds, nowMs, commonName }: Issue,
): Promise<string> {
  const x509 = await loadX509();
  const authority = new x509.X509Certificate(certificatesIn(own)[0] ?? '');
  const { key, algorithm } = await signingKey(keyPem);
  const isAuthority = usages.includes('cert sign');
  if (isAuthority) requireDepth(authority.getExtension(x509.BasicConstraintsExtension)?.pathLength);
  const lifeMs = seconds * 1000;
  const endMs = nowMs + lifeMs - (lifeMs <= shortMs ? 0 : backdateMs);
  const lastMs = authority.notAfter.getTime();
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: commonName === undefined ? request.subjectName.toJSON() : [{ CN: [commonName] }],
      issuer: authority.subjectName.toJSON(),
      notBefore: new Date(nowMs - backdateMs),
      // An authority that ended earlier would take with it all that it has signed.
      notAfter: new Date(isAuthority ? lastMs : Math.min(endMs, lastMs)),
      publicKey: request.publicKey,
      signingKey: key,
      signingAlgorithm: algorithm,
      extensions: [
        ...(isAuthority ? authorityExtensions(x509) : leafExtensions(x509, asked, usages)),
        await x509.AuthorityKeyIdentifierExtension.create(authority, false, webcrypto),
        await x509.SubjectKeyIdentifierExtension.create(request.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return `${certificate.toString('pem')}\n${chainOf(own)}`;
}

/** The same, by an authority whose files are read now. */
export async function issue(parsed: ParsedRequest, files: AuthorityFiles, wish: Issue): Promise<string> {
  const [certificate, key] = [await readFile(files.certificate, 'utf8'), await readFile(files.key, 'utf8')];
  return sign(parsed, { certificate, key }, wish);
}

/**
 * A certificate for the name and key of another root CA, with its chain: through it, a client that trusts only `authority` also
 * trusts what `root` signs. Throws ApiError BadRequest when `authority` may have no CA under it.
 */
export async function crossSign(root: string, authority: Authority, nowMs: number): Promise<string> {
  const x509 = await loadX509();
  const asked = { commonName: '', organizations: [], names: [] };
  const request = new x509.X509Certificate(root);
  return sign({ request, asked }, authority, { usages: ['cert sign'], seconds: 0, nowMs });
}

function requireDepth(pathLength: number | undefined): void {
  if (pathLength !== 0) return;
  throw new ApiError(
    'BadRequest',
    "the cluster's authority may have none under it (pathlen:0): servers can only join a cluster with a newer one",
  );
}

function authorityExtensions(x509: X509): Extension[] {
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  return [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ];
}

function leafExtensions(x509: X509, asked: AskedCertificate, usages: readonly string[]): Extension[] {
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const keyUsages =
    (usages.includes('digital signature') ? digitalSignature : 0) |
    (usages.includes('key encipherment') ? keyEncipherment : 0);
  const purposes = {
    'client auth': x509.ExtendedKeyUsage.clientAuth,
    'server auth': x509.ExtendedKeyUsage.serverAuth,
  };
  return [
    // With none of them, an empty list would forbid all.
    ...(keyUsages === 0 ? [] : [new x509.KeyUsagesExtension(keyUsages, true)]),
    new x509.ExtendedKeyUsageExtension(
      Object.entries(purposes).flatMap(([usage, purpose]) => (usages.includes(usage) ? [purpose] : [])),
    ),
    new x509.BasicConstraintsExtension(false, undefined, true),
    ...(asked.names.length > 0 ? [new x509.SubjectAlternativeNameExtension([...asked.names])] : []),
  ];
}

/** When the first certificate in the PEM ends; undefined where there is none. */
export function endOf(pem: Buffer): number | undefined {
  try {
    return validityOf(readCertificate(pem)).untilMs;
  } catch {
    return undefined;
  }
}

async function signingKey(pem: string) {
  const key = createPrivateKey(pem);
  const { asymmetricKeyType: type, asymmetricKeyDetails: { namedCurve = '' } = {} } = key;
  const curves: Record<string, string> = { prime256v1: 'P-256', secp384r1: 'P-384' };
  const algorithm =
    type === 'rsa'
      ? { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
      : { name: 'ECDSA', hash: 'SHA-256', namedCurve: curves[namedCurve] ?? '' };
  if (type !== 'rsa' && !algorithm.namedCurve)
    throw new ApiError(
      'BadRequest',
      `the authority's key is of type ${type} ${namedCurve}: want RSA, P-256 or P-384`,
    );
  const der = key.export({ type: 'pkcs8', format: 'der' });
  return { key: await webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']), algorithm };
}
