/**
 * A join token, `<id>.<secret>.<hash>`, is all that a machine needs to join a cluster. The first two parts
 * are a Kubernetes bootstrap token, which authenticates the machine. The third part is the hash of the
 * cluster CA's public key. The machine uses this hash to verify the cluster before it sends any credentials.
 *
 * Error messages never include the token, because it may contain a secret.
 */
import { createHash, randomInt } from 'node:crypto';
import { ApiError } from '../api-error.ts';
import { certificatesIn, readCertificate } from './certificate.ts';

export interface BootstrapToken {
  id: string;
  secret: string;
}

export interface JoinToken extends BootstrapToken {
  /** The SHA-256 of the cluster CA's public key (SPKI), in base64url. */
  hash: string;
}

const letters = '0123456789abcdefghijklmnopqrstuvwxyz';
const idLength = 6;
const secretLength = 16;
const hashLength = 43;
const bootstrapShape = /^([a-z0-9]{6})\.([a-z0-9]{16})$/;
const advice = 'run "gantry token create" to get one';

export function createBootstrapToken(): BootstrapToken {
  return { id: randomWord(idLength), secret: randomWord(secretLength) };
}

function randomWord(length: number): string {
  return Array.from({ length }, () => letters[randomInt(letters.length)]).join('');
}

/** Parses an `<id>.<secret>` bootstrap token. Returns undefined if the text has another form. */
export function readBootstrapToken(text: string): BootstrapToken | undefined {
  const [, id, secret] = bootstrapShape.exec(text) ?? [];
  return id === undefined || secret === undefined ? undefined : { id, secret };
}

/**
 * Builds a join token. `authorityPem` is the certificate of the CA that signed the API server's certificate.
 */
export function joinTokenOf({ id, secret }: BootstrapToken, authorityPem: string): string {
  return `${id}.${secret}.${keyHashOf(authorityPem)}`;
}

/**
 * Parses a join token. If the text is not a valid join token, throws ApiError BadRequest with a hint about
 * what the user may have passed instead.
 */
export function readJoinToken(text: string): JoinToken {
  // Remove whitespace, because terminals and mail programs may have wrapped the token across lines.
  const given = text.replace(/\s+/g, '');
  const [id = '', secret = '', hash = '', ...more] = given.split('.');
  const token = readBootstrapToken(`${id}.${secret}`);
  if (!token || more.length > 0) throw new ApiError('BadRequest', describeInvalidToken(given));
  if (hash === '')
    throw new ApiError(
      'BadRequest',
      `the join token lacks its third part (the hash of the cluster CA); it is either truncated or a kubeadm token; ${advice}`,
    );
  if (hash.length < hashLength)
    throw new ApiError(
      'BadRequest',
      `the join token is truncated: ${hashLength - hash.length} characters are missing`,
    );
  if (!/^[\w-]{43}$/.test(hash))
    throw new ApiError('BadRequest', 'the join token has extra or invalid characters at its end');
  return { ...token, hash };
}

function describeInvalidToken(given: string): string {
  if (given === '') return `the join token is empty; ${advice}`;
  if (/^K10[0-9a-f]+::/.test(given)) return `this is a k3s token, not a Gantry join token; ${advice}`;
  if (given.startsWith('SWMTKN-')) return `this is a Docker Swarm token, not a Gantry join token; ${advice}`;
  if (given.startsWith('eyJ'))
    return `this is a service account token or another JWT, not a join token; ${advice}`;
  return `invalid join token: expected the form <id>.<secret>.<hash> (is its beginning missing?); ${advice}`;
}

export function keyHashOf(certificatePem: string): string {
  const key = readCertificate(certificatePem).publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(key).digest('base64url');
}

/**
 * Returns the certificates in `bundle` whose public key matches the hash in the join token, or undefined if
 * none does. The caller must not trust any other certificate in the bundle.
 */
export function certificatesPinnedBy({ hash }: Pick<JoinToken, 'hash'>, bundle: string): string | undefined {
  const known = certificatesIn(bundle).filter((pem) => keyHashOf(pem) === hash);
  return known.length === 0 ? undefined : `${known.join('\n')}\n`;
}
