/**
 * Tokens of service accounts: JWTs (ES256) signed with the cluster's key for them and good for this API alone.
 *
 * Invariant: a token opens something only while it is in its time and the account of that uid exists, and so does the
 * task or the Secret it is bound to, if any; whoever deletes the account ends all its tokens.
 */
import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import type { Clock } from '../../../lib/clock.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { serviceAccountUser, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { createTokenKey } from './pki.ts';

/** What this API is called in tokens that are for it. */
export const tokenAudience = 'gantry';
export const maxAudiences = 10;
const issuer = 'gantry';
/** Clocks of several API servers may differ by so much. */
const skewSeconds = 10;
const pemBlock = /-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g;
/** By their claims. */
const boundKinds = { pod: names.Task, secret: names.Secret };
const shape = /^([\w-]{1,500})\.([\w-]{1,3000})\.([\w-]{86})$/;

export interface Account {
  namespace: string;
  name: string;
  uid: string;
}

/** What the token ends with, in the namespace of the account: the task whose programs have it, or the Secret it is in. */
export interface BoundTask {
  name: string;
  uid: string;
}

export interface TokenTerms {
  seconds: number;
  audiences: readonly string[];
  task?: BoundTask;
  secret?: BoundTask;
}

export interface IssuedToken {
  token: string;
  /** When it ends to be one, milliseconds since the epoch. */
  expiresMs: number;
}

/** P-256 keys in PEM; servers share them, or tell each other their public halves (api/server/reconcilers/token-keys.ts). */
export interface TokenKeys {
  /** Private: signs. */
  signing: string;
  /** Public, one after another: of keys that signed before, whose tokens are still good. */
  former?: string;
  /** The id of the rotation that generated `signing`; absent or 0: none. */
  rotation?: number;
}

interface OwnKeys {
  keys: TokenKeys;
  privateKey: KeyObject;
  /** Of the tokens that it signs. */
  header: string;
  /** Its public key and the former ones, by the header of the tokens they are good for. */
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

/** PEM. */
export function publicKeyOf({ signing }: TokenKeys): string {
  return createPublicKey(signing).export({ type: 'spki', format: 'pem' }).toString();
}

/** PEM of each. */
export function formerKeysOf({ former }: TokenKeys): string[] {
  return former?.match(pemBlock) ?? [];
}

export class ServiceAccountTokens {
  readonly #cache: WatchCache;
  readonly #clock: Clock;
  #own: OwnKeys;
  /** Public keys of other servers, by the header of the tokens they are good for. */
  #others = new Map<string, KeyObject>();
  /** When the last of the tokens that were issued here ends, milliseconds since the epoch. */
  lastEndMs = 0;

  /** Without keys, tokens end with this server. Throws TypeError or a crypto error when a key is none. */
  constructor({ cache, clock, keys }: { cache: WatchCache; clock: Clock; keys?: TokenKeys | undefined }) {
    this.#cache = cache;
    this.#clock = clock;
    this.#own = ownKeys(keys ?? { signing: createTokenKey() });
  }

  get keys(): TokenKeys {
    return this.#own.keys;
  }

  /** Replaces this server's own keys. */
  use(keys: TokenKeys): void {
    this.#own = ownKeys(keys);
  }

  /** From now on, tokens of these keys (PEM) are good too, and no others than these and the own. */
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

  /** Whose token this is; undefined for anything that is not good now, or not for `audience`. Never throws. */
  userOf(token: string, audience = tokenAudience): User | undefined {
    const claims = this.#claimsOf(token);
    const account = claims && accountOf(claims);
    if (!account || !this.#isTimely(claims) || !isFor(claims, audience)) return undefined;
    return this.#ownersExist(claims, account)
      ? serviceAccountUser(account.namespace, account.name)
      : undefined;
  }

  /**
   * For a token that an accepted key signed: tells later, without verifying it again, whether its key was retired or its
   * account, task or Secret deleted.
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
    return live?.fact(uidOf) === uid && this.#isBoundThere(claims, namespace);
  }

  /** Of a token that is bound to nothing, always. */
  #isBoundThere({ 'kubernetes.io': claim }: Record<string, unknown>, namespace: string): boolean {
    if (!isJsonObject(claim)) return true;
    return Object.entries(boundKinds).every(([field, kind]) => {
      const bound = claim[field];
      if (!isJsonObject(bound)) return true;
      const live = this.#cache.kind(kind).get(`${namespace}/${bound['name']}`);
      return live?.fact(uidOf) === bound['uid'];
    });
  }

  /** Only what an accepted key signed, with the one header that servers write for it: the sender chooses no algorithm. */
  #claimsOf(token: string): Record<string, unknown> | undefined {
    const [, header = '', payload = '', signature = ''] = shape.exec(token) ?? [];
    const publicKey = this.#keyFor(header);
    if (!publicKey) return undefined;
    const key = { key: publicKey, dsaEncoding: 'ieee-p1363' } as const;
    if (!verify('sha256', Buffer.from(`${header}.${payload}`), key, Buffer.from(signature, 'base64url')))
      return undefined;
    return JSON.parse(Buffer.from(payload, 'base64url').toString()) as Record<string, unknown>;
  }

  #isTimely({ iss, nbf, exp }: Record<string, unknown>): boolean {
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

function uidOf({ metadata }: AnyObject): string | undefined {
  return metadata.uid;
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
    throw new TypeError('keys of service account tokens must be ECDSA P-256');
  const kid = createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('base64url');
  return encoded({ alg: 'ES256', kid });
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
