/**
 * Issues certificates for PKCS #10 requests, so the private key never leaves the requester. The CA files are
 * read for every request, so a renewed CA takes effect immediately.
 */
import { createPrivateKey, webcrypto } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type {
  Extension,
  JsonGeneralName,
  Pkcs10CertificateRequest,
  SubjectAlternativeNameExtension,
} from '@peculiar/x509';
import type { RequestedCertificate } from '../../../api/kinds/certificates/signers.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import {
  backdateMs,
  certificatesIn,
  chainOf,
  readCertificate,
  validityOf,
} from '../../../api/meta/certificates/certificate.ts';
import {
  literalName,
  literalValuesOf,
  loadX509,
  serialNumber,
  type X509,
} from '../../../api/meta/certificates/x509.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';

/** The paths of a CA's certificate and key, both PEM files. */
export interface CaFiles {
  certificate: string;
  key: string;
}

/** A CA's certificate and key in PEM format. The certificate is followed by its chain. */
export interface CaKeyPair {
  certificate: string;
  key: string;
}

export interface SignerConfig extends CaFiles {
  /** The maximum lifetime of an issued certificate. */
  mostSeconds: number;
  /** The etcd CA, if etcd has a separate CA and its files are on this machine. */
  store?: CaFiles | undefined;
}

export interface IssueOptions {
  usages: readonly string[];
  seconds: number;
  nowMs: number;
  /** If set, the certificate's subject is this common name instead of the subject in the signing request. */
  commonName?: string;
}

/**
 * A certificate whose requested lifetime is at most this long counts as short-lived.
 *
 * Every certificate becomes valid 5 minutes before it is issued, to tolerate clock skew. It normally also
 * expires 5 minutes early, so that its total validity equals the requested lifetime. A short-lived
 * certificate does not expire early, because 5 minutes would be too much of its lifetime.
 */
const shortMs = 8 * 3_600_000;

export interface ParsedRequest {
  request: Pick<Pkcs10CertificateRequest, 'subjectName' | 'publicKey'>;
  requested: RequestedCertificate;
}

/**
 * Parses a base64-encoded PEM request, as found in a CertificateSigningRequest. Throws ApiError BadRequest if
 * it is malformed or not signed with its own key.
 */
export async function parseRequest(text: string): Promise<ParsedRequest> {
  const x509 = await loadX509();
  let request: Pkcs10CertificateRequest;
  try {
    request = new x509.Pkcs10CertificateRequest(Buffer.from(text, 'base64').toString());
  } catch (error) {
    throw new ApiError('BadRequest', `unable to parse the request: ${(error as Error).message}`);
  }
  if (!(await request.verify(webcrypto).catch(() => false)))
    throw new ApiError(
      'BadRequest',
      'the signature of the certificate request does not match its public key',
    );
  const { subjectName } = request;
  const isNames = (each: object): each is SubjectAlternativeNameExtension =>
    each instanceof x509.SubjectAlternativeNameExtension;
  const names = request.extensions.filter(isNames).flatMap((each) => each.names.toJSON());
  const known = names.filter(isKnown);
  if (known.length < names.length)
    throw new ApiError('BadRequest', 'only DNS, IP, Email and URI subjectAltNames can be signed');
  return {
    request,
    requested: {
      commonName: subjectName.getField('CN')[0] ?? '',
      organizations: subjectName.getField('O'),
      names: known,
    },
  };
}

function isKnown(name: JsonGeneralName): name is RequestedCertificate['names'][number] {
  return ['dns', 'ip', 'email', 'url'].includes(name.type);
}

/**
 * Signs the request, and returns the certificate with its chain as PEM. Throws ApiError if the CA cannot be
 * used.
 */
export async function sign(
  { request, requested }: ParsedRequest,
  { certificate: own, key: keyPem }: CaKeyPair,
  { usages, seconds, nowMs, commonName }: IssueOptions,
): Promise<string> {
  const x509 = await loadX509();
  const authority = new x509.X509Certificate(certificatesIn(own)[0] ?? '');
  const { key, algorithm } = await signingKey(keyPem);
  const isAuthority = usages.includes('cert sign');
  if (isAuthority) requireDepth(authority.getExtension(x509.BasicConstraintsExtension)?.pathLength);
  const lifeMs = seconds * 1000;
  const endMs = nowMs + lifeMs - (lifeMs <= shortMs ? 0 : backdateMs);
  const lastMs = authority.notAfter.getTime();
  const subject = commonName === undefined ? literalValuesOf(request.subjectName) : [{ CN: [commonName] }];
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: literalName(x509, subject),
      issuer: authority.subjectName,
      notBefore: new Date(nowMs - backdateMs),
      // An intermediate CA certificate expires together with its issuer. An earlier expiry would invalidate
      // every certificate that the intermediate CA has signed.
      notAfter: new Date(isAuthority ? lastMs : Math.min(endMs, lastMs)),
      publicKey: request.publicKey,
      signingKey: key,
      signingAlgorithm: algorithm,
      extensions: [
        ...(isAuthority ? authorityExtensions(x509) : leafExtensions(x509, requested, usages)),
        await x509.AuthorityKeyIdentifierExtension.create(authority, false, webcrypto),
        await x509.SubjectKeyIdentifierExtension.create(request.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return `${certificate.toString('pem')}\n${chainOf(own)}`;
}

/** Reads the CA from its files, then signs the request like `sign`. */
export async function issue(parsed: ParsedRequest, files: CaFiles, options: IssueOptions): Promise<string> {
  const [certificate, key] = [await readFile(files.certificate, 'utf8'), await readFile(files.key, 'utf8')];
  return sign(parsed, { certificate, key }, options);
}

/**
 * Cross-signs the root CA certificate `root` with the CA `authority`. Returns a certificate chain that has
 * the name and public key of `root`, but is signed by `authority`. With this chain, a client that trusts only
 * `authority` can verify certificates that `root` signed.
 *
 * Throws ApiError BadRequest if the path length constraint of `authority` forbids intermediate CAs.
 */
export async function crossSign(root: string, authority: CaKeyPair, nowMs: number): Promise<string> {
  const x509 = await loadX509();
  const requested = { commonName: '', organizations: [], names: [] };
  const request = new x509.X509Certificate(root);
  return sign({ request, requested }, authority, { usages: ['cert sign'], seconds: 0, nowMs });
}

function requireDepth(pathLength: number | undefined): void {
  if (pathLength !== 0) return;
  throw new ApiError(
    'BadRequest',
    'the cluster CA cannot sign intermediate CAs (pathlen:0); no more control plane servers can join this cluster, because each one needs an intermediate CA',
  );
}

function authorityExtensions(x509: X509): Extension[] {
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  return [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ];
}

function leafExtensions(x509: X509, asked: RequestedCertificate, usages: readonly string[]): Extension[] {
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const keyUsages =
    (usages.includes('digital signature') ? digitalSignature : 0) |
    (usages.includes('key encipherment') ? keyEncipherment : 0);
  const purposes = {
    'client auth': x509.ExtendedKeyUsage.clientAuth,
    'server auth': x509.ExtendedKeyUsage.serverAuth,
  };
  return [
    // Omit the certificate's Key Usage extension if no key usage was requested, because an empty extension
    // would forbid every usage.
    ...(keyUsages === 0 ? [] : [new x509.KeyUsagesExtension(keyUsages, true)]),
    new x509.ExtendedKeyUsageExtension(
      Object.entries(purposes).flatMap(([usage, purpose]) => (usages.includes(usage) ? [purpose] : [])),
    ),
    new x509.BasicConstraintsExtension(false, undefined, true),
    ...(asked.names.length > 0 ? [new x509.SubjectAlternativeNameExtension([...asked.names])] : []),
  ];
}

/** Returns the expiry time of the first certificate in the PEM data, or undefined if it contains none. */
export function certificateExpiryMs(pem: Buffer): number | undefined {
  return tryOrUndefined(() => validityOf(readCertificate(pem)).untilMs);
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
      `the CA key has the unsupported type ${type} ${namedCurve}; use RSA, P-256 or P-384`,
    );
  const der = key.export({ type: 'pkcs8', format: 'der' });
  return { key: await webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']), algorithm };
}
