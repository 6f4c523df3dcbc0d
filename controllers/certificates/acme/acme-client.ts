/**
 * Speaks ACME (RFC 8555) with one authority for one account: signed requests, each with a nonce of the authority's. What is asked, and
 * in which order, order.ts says.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import type { JWK } from 'jose';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { isHttpsUrl } from '../../../lib/https-url.ts';
import { type ProviderFetch, ProviderUnavailableError, providerFetch } from '../../../lib/provider-fetch.ts';
import { type Problem, Refusal } from './refusal.ts';

export interface AcmeOptions {
  /** URL of the authority's directory. */
  directory: string;
  /** PEM of who signed the authority's own certificate; absent: one that everybody trusts. */
  ca?: string | undefined;
  /** PEM, P-256. */
  accountKey: string;
  /** Of the account, if it is known. */
  account?: string | undefined;
  clock: Clock;
  signal?: AbortSignal;
}

export interface Registration {
  email?: string | undefined;
  agreesToTerms: boolean;
  /** By which an authority knows its customers: a key's name, and the key in base64url. */
  binding?: { keyId: string; key: string } | undefined;
}

interface Directory {
  newNonce: string;
  newAccount: string;
  newOrder: string;
  meta?: { termsOfService?: string; externalAccountRequired?: boolean };
}

export interface Answer<T> {
  body: T;
  location: string;
  /** When to ask again, where it says so. */
  retryAfterMs: number | undefined;
}

/** Authorities take a nonce once, and forget them when they like. */
const mostNonces = 5;
const timeoutMs = 30_000;

export class AcmeClient {
  readonly #options: AcmeOptions;
  readonly #fetch: ProviderFetch;
  readonly #key: KeyObject;
  #directory: Directory | undefined;
  #nonce: string | undefined;
  #account: string | undefined;

  constructor(options: AcmeOptions) {
    this.#options = options;
    this.#fetch = providerFetch({ ca: options.ca, timeoutMs });
    this.#key = createPrivateKey(options.accountKey);
    this.#account = options.account;
  }

  /** Gives the URL of the account, which is made if the authority does not know the key. Throws Refusal, or ApiError. */
  async register({ email, agreesToTerms, binding }: Registration): Promise<string> {
    const { newAccount, meta = {} } = await this.#known();
    if (meta.termsOfService && !agreesToTerms)
      throw new ApiError('Forbidden', `nobody has agreed to its terms, ${meta.termsOfService}`);
    if (meta.externalAccountRequired && !binding)
      throw new ApiError('Forbidden', 'it knows its customers by a key, and no such key is given');
    const wanted = {
      ...(meta.termsOfService ? { termsOfServiceAgreed: true } : {}),
      contact: email ? [`mailto:${email}`] : [],
      ...(binding ? { externalAccountBinding: await this.#bound(newAccount, binding) } : {}),
    };
    this.#account = undefined;
    const { location } = await this.#post(newAccount, wanted);
    this.#account = location;
    // One that there was already keeps its address otherwise.
    await this.#post(location, { contact: wanted.contact });
    return location;
  }

  /** SHA-256 of the account's public key (RFC 7638), in base64url. */
  async thumbprint(): Promise<string> {
    const { calculateJwkThumbprint } = await import('jose');
    return calculateJwkThumbprint(this.#publicKey);
  }

  async newOrder<T>(hosts: readonly string[]): Promise<Answer<T>> {
    const { newOrder } = await this.#known();
    return this.#post(newOrder, { identifiers: hosts.map((value) => ({ type: 'dns', value })) });
  }

  read<T>(url: string): Promise<Answer<T>> {
    return this.#post(url);
  }

  tell<T>(url: string, payload: object): Promise<Answer<T>> {
    return this.#post(url, payload);
  }

  get #publicKey(): JWK {
    return createPublicKey(this.#key).export({ format: 'jwk' }) as JWK;
  }

  async #known(): Promise<Directory> {
    this.#directory ??= await this.#readDirectory();
    return this.#directory;
  }

  async #readDirectory(): Promise<Directory> {
    const { directory } = this.#options;
    const answer = await this.#send(directory, {});
    const found = (await answer.json().catch(() => undefined)) as Directory | undefined;
    const urls = [found?.newNonce, found?.newAccount, found?.newOrder];
    if (!answer.ok || !found || !urls.every(isHttpsUrl))
      throw new ApiError('ServiceUnavailable', `${directory} is no directory of an ACME authority`);
    return found;
  }

  /** Without a payload, it only reads (RFC 8555, 6.3). */
  async #post<T>(url: string, payload?: object): Promise<Answer<T>> {
    for (let tries = 1; ; tries++) {
      const nonce = this.#nonce ?? (await this.#newNonce());
      this.#nonce = undefined;
      const answer = await this.#send(url, {
        method: 'POST',
        headers: { 'content-type': 'application/jose+json' },
        body: JSON.stringify(await this.#signed(url, { payload, nonce })),
      });
      this.#nonce = answer.headers.get('replay-nonce') ?? undefined;
      const retryAfterMs = this.#retryAfterMs(answer);
      if (answer.ok) {
        const isJson = answer.headers.get('content-type')?.includes('json');
        const body = (await (isJson ? answer.json() : answer.text())) as T;
        return { body, location: answer.headers.get('location') ?? '', retryAfterMs };
      }
      const problem = (await answer.json().catch(() => ({}))) as Problem;
      const refusal = new Refusal({ detail: `it answers with ${answer.status}`, ...problem }, retryAfterMs);
      if (refusal.kind !== 'badNonce' || tries >= mostNonces) throw refusal;
    }
  }

  async #newNonce(): Promise<string> {
    const { newNonce } = await this.#known();
    const nonce = (await this.#send(newNonce, { method: 'HEAD' })).headers.get('replay-nonce');
    if (!nonce) throw new ApiError('ServiceUnavailable', `${newNonce} gives no nonce`);
    return nonce;
  }

  async #signed(url: string, { payload, nonce }: { payload: object | undefined; nonce: string }) {
    const { FlattenedSign } = await import('jose');
    const who = this.#account ? { kid: this.#account } : { jwk: this.#publicKey };
    return new FlattenedSign(Buffer.from(payload ? JSON.stringify(payload) : ''))
      .setProtectedHeader({ alg: 'ES256', nonce, url, ...who })
      .sign(this.#key);
  }

  async #bound(url: string, { keyId, key }: NonNullable<Registration['binding']>) {
    const { FlattenedSign } = await import('jose');
    return new FlattenedSign(Buffer.from(JSON.stringify(this.#publicKey)))
      .setProtectedHeader({ alg: 'HS256', kid: keyId, url })
      .sign(Buffer.from(key, 'base64url'));
  }

  #send(url: string, options: Parameters<ProviderFetch>[1] & object): Promise<Response> {
    if (!isHttpsUrl(url)) throw new ApiError('ServiceUnavailable', `${url} is no https URL`);
    const { signal } = this.#options;
    const headers = { 'user-agent': 'gantry', ...options.headers };
    return this.#fetch(url, { ...options, headers, signal }).catch((error: unknown) => {
      throw error instanceof ProviderUnavailableError
        ? new ApiError('ServiceUnavailable', error.message)
        : error;
    });
  }

  #retryAfterMs({ headers }: Response): number | undefined {
    const text = headers.get('retry-after') ?? '';
    const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - this.#options.clock.now();
    return ms > 0 ? ms : undefined;
  }
}
