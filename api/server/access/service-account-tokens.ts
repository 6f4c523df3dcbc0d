/**
 * Issues and verifies service account tokens. They are ES256 JWTs, signed with the cluster's token signing
 * key. token-identity.ts decides their issuer and default audiences.
 *
 * Invariant: a token is accepted only within its validity period, and only while its ServiceAccount exists
 * with the same UID. If the token is bound to a task, Secret or node, that object must also still exist. Deleting
 * a ServiceAccount therefore revokes all its tokens.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomUUID,
  sign,
  verify,
  type webcrypto,
} from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../lib/clock.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import { uidOf } from '../../meta/object-meta.ts';
import { serviceAccountUser, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { createTokenKey } from './pki.ts';
import { TokenIdentity, type TokenSettings } from './token-identity.ts';

/** The clock skew that is tolerated between API servers. */
const skewSeconds = 10;
const pemBlock = /-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g;
/**
 * The kinds of object that a service account token can be bound to. The keys are field names in the token's
 * `kubernetes.io` claim. For example, the claim's `pod` field identifies a Task.
 */
export const boundKinds = { pod: names.Task, secret: names.Secret, node: names.Node };
const shape = /^([\w-]{1,500})\.([\w-]{1,3900})\.([\w-]{86})$/;

export interface Account {
  namespace: string;
  name: string;
  uid: string;
}

/**
 * The object that a token is bound to: the task that uses the token, a Secret in the same namespace, or a node.
 * Deleting the object revokes the token.
 */
export interface BoundObject {
  name: string;
  uid: string;
}

/** Next to `pod`, `node` only tells where the task runs. The token then does not depend on the node. */
export type BoundObjects = Partial<Record<keyof typeof boundKinds, BoundObject>>;

export interface TokenTerms {
  seconds: number;
  audiences: readonly string[];
  bound?: BoundObjects;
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

/** What the processes of one API server must agree on to issue and accept the same tokens. */
export interface SharedTokenState {
  keys: TokenKeys;
  others: readonly string[];
  identity: TokenIdentity['shared'];
}

interface TokenOptions {
  cache: WatchCache;
  clock: Clock;
  keys?: TokenKeys | undefined;
  settings?: TokenSettings | undefined;
}

export class ServiceAccountTokens {
  readonly identity: TokenIdentity;
  readonly #cache: WatchCache;
  readonly #clock: Clock;
  #own: OwnKeys;
  /**
   * The public keys of the other API servers. All tokens signed with one key have the same JWT header, so the
   * map is indexed by the encoded header.
   */
  #others = new Map<string, KeyObject>();
  #otherPems: readonly string[] = [];
  /** The latest expiry time of any token that this server has issued, in milliseconds since the epoch. */
  lastEndMs = 0;
  onIssue: (expiresMs: number) => void = () => {};
  onKeysChange: () => void = () => {};

  /**
   * If no signing keys are given, generates a temporary key. Tokens signed with that key become invalid when
   * this server exits. Throws a TypeError or a crypto error if a given key is invalid.
   */
  constructor({ cache, clock, keys, settings }: TokenOptions) {
    this.identity = new TokenIdentity(clock, settings);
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
    this.onKeysChange();
  }

  /**
   * Replaces the set of other servers' public keys (PEM). Afterwards, only tokens signed by these keys or by
   * this server's own keys are accepted.
   */
  accept(publicKeys: readonly string[]): void {
    if (isDeepStrictEqual(publicKeys, this.#otherPems)) return;
    this.#others = new Map(publicKeys.map(createPublicKey).map((key) => [headerOf(key), key]));
    this.#otherPems = publicKeys;
    this.onKeysChange();
  }

  get shared(): SharedTokenState {
    return { keys: this.keys, others: this.#otherPems, identity: this.identity.shared };
  }

  adopt({ keys, others, identity }: SharedTokenState): void {
    if (!isDeepStrictEqual(keys, this.keys)) this.use(keys);
    this.accept(others);
    this.identity.adopt(identity);
  }

  /** Returns every accepted public key, of this server and the others, as a JSON Web Key. */
  publicJwks(): webcrypto.JsonWebKey[] {
    const keys = [...new Map([...this.#own.accepted, ...this.#others]).values()];
    return keys.map((key) => ({
      use: 'sig',
      kid: keyIdOf(key),
      alg: 'ES256',
      ...key.export({ format: 'jwk' }),
    }));
  }

  /** Returns whether the header of a token names one of the cluster's keys. Does not verify the token. */
  isOwn(token: string): boolean {
    return this.#keyFor(token.split('.', 1)[0]!) !== undefined;
  }

  issue(account: Account, { seconds, audiences, bound }: TokenTerms): IssuedToken {
    const now = this.#seconds();
    const { namespace, name, uid } = account;
    const claims = {
      iss: this.identity.current.issuer,
      jti: randomUUID(),
      sub: `system:serviceaccount:${namespace}:${name}`,
      aud: audiences,
      iat: now,
      nbf: now,
      exp: now + seconds,
      'kubernetes.io': {
        namespace,
        serviceaccount: { name, uid },
        ...bound,
      },
    };
    const signed = `${this.#own.header}.${encoded(claims)}`;
    const signature = sign('sha256', Buffer.from(signed), {
      key: this.#own.privateKey,
      dsaEncoding: 'ieee-p1363',
    });
    const expiresMs = (now + seconds) * 1000;
    this.lastEndMs = Math.max(this.lastEndMs, expiresMs);
    this.onIssue(expiresMs);
    return { token: `${signed}.${signature.toString('base64url')}`, expiresMs };
  }

  /**
   * Returns the user that a token authenticates, or undefined if the token is not currently valid for
   * `audience`, which by default is the API server. Never throws.
   */
  userOf(token: string, audience?: string): User | undefined {
    const claims = this.#claimsOf(token);
    const account = claims && accountOf(claims);
    if (!account || !this.#isCurrentlyValid(claims)) return undefined;
    const { aud } = claims;
    if (!Array.isArray(aud) || !this.identity.isFor(aud, audience) || !this.#ownersExist(claims, account))
      return undefined;
    return {
      ...serviceAccountUser(account.namespace, account.name),
      uid: account.uid,
      extra: extraOf(claims),
    };
  }

  /**
   * Returns a function that reports whether an already verified token has been revoked. That function does
   * not verify the signature again. A token is revoked when its signing key is retired, or when its
   * ServiceAccount or bound object is deleted. Returns undefined if the token was not signed by an accepted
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
   * Returns whether the object that the token is bound to still exists. Always true for an unbound
   * token.
   */
  #boundObjectsExist({ 'kubernetes.io': claim }: Record<string, unknown>, namespace: string): boolean {
    if (!isJsonObject(claim)) return true;
    return Object.entries(boundKinds).every(([field, kind]) => {
      const bound = claim[field];
      if (!isJsonObject(bound) || (field === 'node' && claim['pod'])) return true;
      const live = this.#cache.kind(kind).get(`${kind.namespaced ? `${namespace}/` : ''}${bound['name']}`);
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
    return this.identity.acceptsIssuer(iss) && Number(nbf) <= now + skewSeconds && Number(exp) > now;
  }

  #seconds(): number {
    return Math.floor(this.#clock.now() / 1000);
  }
}

/** Returns what Kubernetes tells webhooks and TokenReviews about a token: its ID, and its Pod and node. */
function extraOf({ jti, 'kubernetes.io': claim }: Record<string, unknown>): Record<string, string[]> {
  const { pod, node } = claim as BoundObjects;
  const values = {
    'credential-id': jti && `JTI=${jti}`,
    'pod-name': pod?.name,
    'pod-uid': pod?.uid,
    'node-name': node?.name,
    'node-uid': node?.uid,
  };
  return Object.fromEntries(
    Object.entries(values).flatMap(([key, value]) =>
      value ? [[`authentication.kubernetes.io/${key}`, [String(value)]]] : [],
    ),
  );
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
  return encoded({ alg: 'ES256', kid: keyIdOf(key) });
}

function keyIdOf(key: KeyObject): string {
  return createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('base64url');
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
