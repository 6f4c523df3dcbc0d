/**
 * An ACME (RFC 8555) client for one server and one account. It signs each request and includes a nonce from
 * the server. The sequence of requests is in order.ts.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import type { JWK } from 'jose';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { isHttpsUrl } from '../../../../lib/https-url.ts';
import {
  type ProviderFetch,
  ProviderUnavailableError,
  providerFetch,
} from '../../../../lib/provider-fetch.ts';
import { AcmeError, type AcmeProblem } from './acme-error.ts';

export interface AcmeOptions {
  /** The URL of the ACME directory. */
  directory: string;
  /**
   * The CA bundle (PEM) for verifying the ACME server's TLS certificate. Defaults to the machine's CAs.
   */
  ca?: string | undefined;
  /** The account's P-256 private key in PEM format. */
  accountKey: string;
  /** The account URL, if the account is already registered. */
  account?: string | undefined;
  clock: Clock;
  signal?: AbortSignal;
}

export interface Registration {
  email?: string | undefined;
  agreesToTerms: boolean;
  /**
   * The credentials for external account binding (EAB), which links the ACME account to a customer account at
   * the CA. The key is base64url-encoded.
   */
  binding?: { keyId: string; key: string } | undefined;
}

interface Directory {
  newNonce: string;
  newAccount: string;
  newOrder: string;
  renewalInfo?: string;
  meta?: { termsOfService?: string; externalAccountRequired?: boolean };
}

export interface RenewalWindow {
  startMs: number;
  endMs: number;
  /** How long to wait before requesting the window again. */
  retryAfterMs: number | undefined;
}

export interface AcmeResponse<T> {
  body: T;
  location: string;
  /** The delay from the Retry-After header, if the server sent one. */
  retryAfterMs: number | undefined;
}

/**
 * The maximum number of attempts after badNonce errors. Nonces are single-use, and the server may expire them
 * at any time.
 */
const maxNonceAttempts = 15;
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

  /**
   * Returns the URL of the ACME account. Creates the account first if the ACME server has none for this
   * client's account key. Throws AcmeError or ApiError.
   */
  async register({ email, agreesToTerms, binding }: Registration): Promise<string> {
    const { newAccount, meta = {} } = await this.#getDirectory();
    if (meta.termsOfService && !agreesToTerms)
      throw new ApiError(
        'Forbidden',
        `the ACME server requires accepting its terms of service (${meta.termsOfService}); set agree-to-terms to "true" in ConfigMap gantry-acme`,
      );
    if (meta.externalAccountRequired && !binding)
      throw new ApiError(
        'Forbidden',
        'the ACME server requires an external account binding; set eab-key-id in ConfigMap gantry-acme',
      );
    const wanted = {
      ...(meta.termsOfService ? { termsOfServiceAgreed: true } : {}),
      contact: email ? [`mailto:${email}`] : [],
      ...(binding ? { externalAccountBinding: await this.#bound(newAccount, binding) } : {}),
    };
    this.#account = undefined;
    const { location } = await this.#post(newAccount, wanted);
    this.#account = location;
    // Set the account's contact address in a separate request. If the ACME account already existed, the
    // registration request above did not change its email address.
    await this.#post(location, { contact: wanted.contact });
    return location;
  }

  /** Returns the base64url-encoded SHA-256 thumbprint of the account's public key (RFC 7638). */
  async thumbprint(): Promise<string> {
    const { calculateJwkThumbprint } = await import('jose');
    return calculateJwkThumbprint(this.#publicKey);
  }

  /** Creates an order. `replaces` is the ID of the certificate that the order renews (RFC 9773, section 5). */
  async newOrder<T>(hosts: readonly string[], replaces?: string): Promise<AcmeResponse<T>> {
    const { newOrder, renewalInfo } = await this.#getDirectory();
    const order = { identifiers: hosts.map((value) => ({ type: 'dns', value })) };
    if (replaces === undefined || renewalInfo === undefined) return this.#post(newOrder, order);
    return this.#post<T>(newOrder, { ...order, replaces }).catch((error: unknown) => {
      // Retry without `replaces`. The CA refuses it if, for example, another order has already replaced the
      // certificate.
      if (!(error instanceof AcmeError) || error.kind === 'rateLimited') throw error;
      return this.#post<T>(newOrder, order);
    });
  }

  /**
   * Returns the period in which the CA wants a certificate to be renewed (RFC 9773), or undefined if the CA
   * publishes none. Throws ApiError ServiceUnavailable if the request fails.
   */
  async renewalWindow(certificateId: string): Promise<RenewalWindow | undefined> {
    const { renewalInfo } = await this.#getDirectory();
    if (typeof renewalInfo !== 'string') return undefined;
    const response = await this.#send(`${renewalInfo.replace(/\/$/, '')}/${certificateId}`, {});
    const info = (await response.json().catch(() => null)) as {
      suggestedWindow?: Record<string, string>;
    } | null;
    const startMs = Date.parse(info?.suggestedWindow?.['start'] ?? '');
    const endMs = Date.parse(info?.suggestedWindow?.['end'] ?? '');
    if (response.ok && startMs < endMs) return { startMs, endMs, retryAfterMs: this.#retryAfterMs(response) };
    throw new ApiError(
      'ServiceUnavailable',
      `${renewalInfo} returned no valid renewal window (HTTP ${response.status})`,
    );
  }

  read<T>(url: string): Promise<AcmeResponse<T>> {
    return this.#post(url);
  }

  post<T>(url: string, payload: object): Promise<AcmeResponse<T>> {
    return this.#post(url, payload);
  }

  get #publicKey(): JWK {
    return createPublicKey(this.#key).export({ format: 'jwk' }) as JWK;
  }

  async #getDirectory(): Promise<Directory> {
    this.#directory ??= await this.#readDirectory();
    return this.#directory;
  }

  async #readDirectory(): Promise<Directory> {
    const { directory } = this.#options;
    const response = await this.#send(directory, {});
    const found = (await response.json().catch(() => undefined)) as Directory | undefined;
    const urls = [found?.newNonce, found?.newAccount, found?.newOrder];
    if (!response.ok || !found || !urls.every(isHttpsUrl))
      throw new ApiError('ServiceUnavailable', `${directory} did not return a valid ACME directory`);
    return found;
  }

  /** Sends a signed request. Without a payload it is a read-only POST-as-GET (RFC 8555, section 6.3). */
  async #post<T>(url: string, payload?: object): Promise<AcmeResponse<T>> {
    for (let tries = 1; ; tries++) {
      const nonce = this.#nonce ?? (await this.#newNonce());
      this.#nonce = undefined;
      const response = await this.#send(url, {
        method: 'POST',
        headers: { 'content-type': 'application/jose+json' },
        body: JSON.stringify(await this.#signed(url, { payload, nonce })),
      });
      this.#nonce = response.headers.get('replay-nonce') ?? undefined;
      const retryAfterMs = this.#retryAfterMs(response);
      if (response.ok) {
        const isJson = response.headers.get('content-type')?.includes('json');
        const body = (await (isJson ? response.json() : response.text())) as T;
        return { body, location: response.headers.get('location') ?? '', retryAfterMs };
      }
      const problem = (await response.json().catch(() => ({}))) as AcmeProblem;
      const refusal = new AcmeError(
        { detail: `the ACME server responded with HTTP ${response.status}`, ...problem },
        retryAfterMs,
      );
      if (refusal.kind !== 'badNonce' || tries >= maxNonceAttempts) throw refusal;
    }
  }

  async #newNonce(): Promise<string> {
    const { newNonce } = await this.#getDirectory();
    const nonce = (await this.#send(newNonce, { method: 'HEAD' })).headers.get('replay-nonce');
    if (!nonce)
      throw new ApiError('ServiceUnavailable', `the ACME server did not return a nonce from ${newNonce}`);
    return nonce;
  }

  async #signed(url: string, { payload, nonce }: { payload: object | undefined; nonce: string }) {
    const { FlattenedSign } = await import('jose');
    const keyHeader = this.#account ? { kid: this.#account } : { jwk: this.#publicKey };
    return new FlattenedSign(Buffer.from(payload ? JSON.stringify(payload) : ''))
      .setProtectedHeader({ alg: 'ES256', nonce, url, ...keyHeader })
      .sign(this.#key);
  }

  async #bound(url: string, { keyId, key }: NonNullable<Registration['binding']>) {
    const { FlattenedSign } = await import('jose');
    return new FlattenedSign(Buffer.from(JSON.stringify(this.#publicKey)))
      .setProtectedHeader({ alg: 'HS256', kid: keyId, url })
      .sign(Buffer.from(key, 'base64url'));
  }

  #send(url: string, options: Parameters<ProviderFetch>[1] & object): Promise<Response> {
    if (!isHttpsUrl(url))
      throw new ApiError('ServiceUnavailable', `ACME URL ${url} is not a valid https URL`);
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
