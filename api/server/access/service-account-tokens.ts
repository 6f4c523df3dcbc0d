/**
 * Issues and verifies service account tokens. They are ES256 JWTs, signed with the cluster's token signing
 * key. By default their audience is this API server.
 *
 * Invariant: a token is accepted only within its validity period, and only while its ServiceAccount exists
 * with the same UID. If the token is bound to a task or a Secret, that object must also still exist. Deleting
 * a ServiceAccount therefore revokes all its tokens.
 */
import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import type { Clock } from '../../../lib/clock.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import { uidOf } from '../../meta/object-meta.ts';
import { serviceAccountUser, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { createTokenKey } from './pki.ts';

/** The audience (`aud` claim) that identifies this API server. */
export const tokenAudience = 'gantry';
export const maxAudiences = 10;
const issuer = 'gantry';
/** The clock skew that is tolerated between API servers. */
const skewSeconds = 10;
const pemBlock = /-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g;
/**
 * The kinds of object that a service account token can be bound to. The keys are field names in the token's
 * `kubernetes.io` claim. For example, the claim's `pod` field identifies a Task.
 */
const boundKinds = { pod: names.Task, secret: names.Secret };
const shape = /^([\w-]{1,500})\.([\w-]{1,3000})\.([\w-]{86})$/;

export interface Account {
  namespace: string;
  name: string;
  uid: string;
}

/**
 * The object that a token is bound to: the task that uses the token, or the Secret that stores it. The object
 * is in the ServiceAccount's namespace, and deleting it revokes the token.
 */
export interface BoundObject {
  name: string;
  uid: string;
}

export interface TokenTerms {
  seconds: number;
  audiences: readonly string[];
  task?: BoundObject;
  secret?: BoundObject;
}

export interface IssuedToken {
  token: string;
  /** The expiry time of the token, in milliseconds since the epoch. */
  expiresMs: number;
}

/**
 * The PEM-encoded P-256 keys for service account tokens. API servers either share the same keys or publish
 * their public keys to each other (api/server/reconcilers/token-keys.ts).
 */
export interface TokenKeys {
  /** The private key that signs new tokens. */
  signing: string;
  /**
   * The public keys of the previous signing keys, concatenated. Tokens that were signed with those keys are
   * still accepted.
   */
  former?: string;
  /**
   * The ID of the key rotation that generated the current signing key. Unset or 0 if the key did not come
   * from a rotation.
   */
  rotation?: number;
}

interface OwnKeys {
  keys: TokenKeys;
  privateKey: KeyObject;
  /** The encoded JWT header of the tokens that are signed with `privateKey`. */
  header: string;
  /**
   * This server's current and previous public keys. All tokens signed with one key have the same JWT header,
   * so the map is indexed by the encoded header.
   */
  accepted: Map<string, KeyObject>;
}

function ownKeys(keys: TokenKeys): OwnKeys {
  const privateKey = createPrivateKey(keys.signing);
  const own = createPublicKey(privateKey);
  const all = [own, ...formerKeysOf(keys).map((pem) => createPublicKey(pem))];
  return {
    keys,
    privateKey,
    header: headerOf(own),
    accepted: new Map(all.map((key) => [headerOf(key), key])),
  };
}

/** Returns the public key of the current signing key, as PEM. */
export function publicKeyOf({ signing }: TokenKeys): string {
  return createPublicKey(signing).export({ type: 'spki', format: 'pem' }).toString();
}

/** Returns the public keys of the previous token signing keys, as one PEM string per key. */
export function formerKeysOf({ former }: TokenKeys): string[] {
  return former?.match(pemBlock) ?? [];
}

export class ServiceAccountTokens {
  readonly #cache: WatchCache;
  readonly #clock: Clock;
  #own: OwnKeys;
  /**
   * The public keys of the other API servers. All tokens signed with one key have the same JWT header, so the
   * map is indexed by the encoded header.
   */
  #others = new Map<string, KeyObject>();
  /** The latest expiry time of any token that this server has issued, in milliseconds since the epoch. */
  lastEndMs = 0;

  /**
   * If no signing keys are given, generates a temporary key. Tokens signed with that key become invalid when
   * this server exits. Throws a TypeError or a crypto error if a given key is invalid.
   */
  constructor({ cache, clock, keys }: { cache: WatchCache; clock: Clock; keys?: TokenKeys | undefined }) {
    this.#cache = cache;
    this.#clock = clock;
    this.#own = ownKeys(keys ?? { signing: createTokenKey() });
  }

  get keys(): TokenKeys {
    return this.#own.keys;
  }

  /** Replaces the keys with which this API server signs and verifies its own tokens. */
  use(keys: TokenKeys): void {
    this.#own = ownKeys(keys);
  }

  /**
   * Replaces the set of other servers' public keys (PEM). Afterwards, only tokens signed by these keys or by
   * this server's own keys are accepted.
   */
  accept(publicKeys: readonly string[]): void {
    this.#others = new Map(publicKeys.map(createPublicKey).map((key) => [headerOf(key), key]));
  }

  issue(account: Account, { seconds, audiences, task, secret }: TokenTerms): IssuedToken {
    const now = this.#seconds();
    const { namespace, name, uid } = account;
    const claims = {
      iss: issuer,
      sub: `system:serviceaccount:${namespace}:${name}`,
      aud: audiences,
      iat: now,
      nbf: now,
      exp: now + seconds,
      'kubernetes.io': {
        namespace,
        serviceaccount: { name, uid },
        ...(task ? { pod: task } : {}),
        ...(secret ? { secret } : {}),
      },
    };
    const signed = `${this.#own.header}.${encoded(claims)}`;
    const signature = sign('sha256', Buffer.from(signed), {
      key: this.#own.privateKey,
      dsaEncoding: 'ieee-p1363',
    });
    const expiresMs = (now + seconds) * 1000;
    this.lastEndMs = Math.max(this.lastEndMs, expiresMs);
    return { token: `${signed}.${signature.toString('base64url')}`, expiresMs };
  }

  /**
   * Returns the user that a token authenticates, or undefined if the token is not currently valid for
   * `audience`. Never throws.
   */
  userOf(token: string, audience = tokenAudience): User | undefined {
    const claims = this.#claimsOf(token);
    const account = claims && accountOf(claims);
    if (!account || !this.#isCurrentlyValid(claims) || !isFor(claims, audience)) return undefined;
    return this.#ownersExist(claims, account)
      ? serviceAccountUser(account.namespace, account.name)
      : undefined;
  }

  /**
   * Returns a function that reports whether an already verified token has been revoked. That function does
   * not verify the signature again. A token is revoked when its signing key is retired, or when its
   * ServiceAccount, task or Secret is deleted. Returns undefined if the token was not signed by an accepted
   * key.
   */
  revocationCheck(token: string): (() => boolean) | undefined {
    const claims = this.#claimsOf(token);
    const account = claims && accountOf(claims);
    const [header = ''] = token.split('.');
    return account && (() => !this.#keyFor(header) || !this.#ownersExist(claims, account));
  }

  #keyFor(header: string): KeyObject | undefined {
    return this.#own.accepted.get(header) ?? this.#others.get(header);
  }

  #ownersExist(claims: Record<string, unknown>, { namespace, name, uid }: Account): boolean {
    const live = this.#cache.kind(names.ServiceAccount).get(`${namespace}/${name}`);
    return live?.fact(uidOf) === uid && this.#boundObjectsExist(claims, namespace);
  }

  /**
   * Returns whether the task or Secret that the token is bound to still exists. Always true for an unbound
   * token.
   */
  #boundObjectsExist({ 'kubernetes.io': claim }: Record<string, unknown>, namespace: string): boolean {
    if (!isJsonObject(claim)) return true;
    return Object.entries(boundKinds).every(([field, kind]) => {
      const bound = claim[field];
      if (!isJsonObject(bound)) return true;
      const live = this.#cache.kind(kind).get(`${namespace}/${bound['name']}`);
      return live?.fact(uidOf) === bound['uid'];
    });
  }

  /**
   * Verifies the signature and returns the claims, or undefined if no accepted key signed the token. The JWT
   * header must be exactly the one that the servers generate for that key, so the client cannot choose the
   * algorithm.
   */
  #claimsOf(token: string): Record<string, unknown> | undefined {
    const [, header = '', payload = '', signature = ''] = shape.exec(token) ?? [];
    const publicKey = this.#keyFor(header);
    if (!publicKey) return undefined;
    const key = { key: publicKey, dsaEncoding: 'ieee-p1363' } as const;
    if (!verify('sha256', Buffer.from(`${header}.${payload}`), key, Buffer.from(signature, 'base64url')))
      return undefined;
    return JSON.parse(Buffer.from(payload, 'base64url').toString()) as Record<string, unknown>;
  }

  #isCurrentlyValid({ iss, nbf, exp }: Record<string, unknown>): boolean {
    const now = this.#seconds();
    return iss === issuer && Number(nbf) <= now + skewSeconds && Number(exp) > now;
  }

  #seconds(): number {
    return Math.floor(this.#clock.now() / 1000);
  }
}

export function isAudiences(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= maxAudiences &&
    value.every((each) => typeof each === 'string' && /^[\x21-\x7e]{1,100}$/.test(each))
  );
}

function isFor({ aud }: Record<string, unknown>, audience: string): boolean {
  return Array.isArray(aud) && aud.includes(audience);
}

function accountOf({ 'kubernetes.io': claim }: Record<string, unknown>): Account | undefined {
  if (!isJsonObject(claim) || !isJsonObject(claim['serviceaccount'])) return undefined;
  const { name, uid } = claim['serviceaccount'];
  return { namespace: String(claim['namespace']), name: String(name), uid: String(uid) };
}

function headerOf(key: KeyObject): string {
  const { asymmetricKeyType, asymmetricKeyDetails } = key;
  if (asymmetricKeyType !== 'ec' || asymmetricKeyDetails?.namedCurve !== 'prime256v1')
    throw new TypeError('the keys that sign service account tokens must be ECDSA P-256 keys');
  const kid = createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('base64url');
  return encoded({ alg: 'ES256', kid });
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
