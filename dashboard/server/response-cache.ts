/**
 * A response cache that all dashboard users share. Many browser pages can then poll the dashboard without
 * causing many requests to the cluster. A page that already has the latest response gets 304 Not Modified.
 */
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { constants, gzip } from 'node:zlib';
import type { HttpReply } from '../../client/transport/http-server.ts';
import type { Clock } from '../../lib/clock.ts';

interface CachedResponse {
  /** The ETag, a hash of the body. */
  tag: string;
  text: Buffer;
  packed: Buffer;
}

interface CacheEntry {
  atMs: number;
  response: Promise<CachedResponse>;
  /** The size of the cached response. Unset until the response has arrived. */
  bytes?: number;
}

type Make = () => Promise<Buffer | string>;

/** How long a response stays in the cache if no page requests it again. */
const entryTtlMs = 60_000;
const maxCacheBytes = 128 * 1024 * 1024;
/**
 * How long a successful authorization is cached. A user who loses a permission can still get cached responses
 * for this long.
 */
const authorizationTtlMs = 30_000;
/** The gzip compression level for responses. The fastest level compresses well enough. */
const level = constants.Z_BEST_SPEED;

export class ResponseCache {
  readonly #clock: Clock;
  /** Cached responses by cache key, oldest first. */
  readonly #entries = new Map<string, CacheEntry>();
  /** The time at which the API server last authorized a user to read a URL, keyed by user and URL. */
  readonly #authorizedAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Sends the cached response if it is younger than the request's `cache-control: max-age`. Otherwise calls
   * `make` to produce a new response. `whose` optionally identifies a user. If it is set, the cached response
   * is served only to that user.
   */
  async send(reply: HttpReply, make: Make, whose?: string): Promise<HttpReply> {
    const { url } = reply.request;
    return sendResponse(
      reply,
      await this.#latest(whose === undefined ? url : `${whose} ${url}`, reply, make),
    );
  }

  /**
   * Sends a response from a cache that all authorized users share. A user gets the cached response only if
   * the API server recently authorized that user for this URL.
   */
  async sendToReader(reply: HttpReply, make: Make, reader: string): Promise<HttpReply> {
    const { url } = reply.request;
    const proof = `${reader} ${url}`;
    const nowMs = this.#forgetOld();
    // Users share cached responses, so the API request behind this response may use another user's
    // credentials. That request can fail if the other user has lost a permission. If it fails, retry with the
    // current user's credentials.
    const shared =
      this.#authorizedAtMs.has(proof) && (await this.#latest(url, reply, make).catch(() => undefined));
    if (shared) return sendResponse(reply, shared);
    this.#authorizedAtMs.delete(proof);
    const own = await buildResponse(make, this.#entries.get(url)?.response);
    this.#authorizedAtMs.set(proof, nowMs);
    this.#keep(url, { atMs: nowMs, response: Promise.resolve(own) });
    return sendResponse(reply, own);
  }

  #latest(cacheKey: string, { request }: HttpReply, make: Make): Promise<CachedResponse> {
    const maxAgeSeconds = Number(/\bmax-age=(\d+)/.exec(request.headers['cache-control'] ?? '')?.[1] ?? 0);
    const nowMs = this.#forgetOld();
    const known = this.#entries.get(cacheKey);
    if (known && nowMs - known.atMs < maxAgeSeconds * 1000) return known.response;
    const response = buildResponse(make, known?.response);
    this.#keep(cacheKey, { atMs: nowMs, response });
    return response;
  }

  #keep(cacheKey: string, asked: CacheEntry): void {
    this.#entries.delete(cacheKey);
    this.#entries.set(cacheKey, asked);
    asked.response.then(
      ({ text, packed }) => {
        asked.bytes = text.length + packed.length;
      },
      // Do not cache a failure. The requests that are already waiting for this response still get the error.
      () => this.#entries.get(cacheKey) === asked && this.#entries.delete(cacheKey),
    );
  }

  /** Evicts expired and excess entries. Returns the current monotonic time. */
  #forgetOld(): number {
    const nowMs = this.#clock.monotonicMs();
    for (const [proof, atMs] of this.#authorizedAtMs)
      if (nowMs - atMs >= authorizationTtlMs) this.#authorizedAtMs.delete(proof);
    let bytes = 0;
    for (const [cacheKey, { atMs, bytes: own = 0 }] of [...this.#entries].reverse()) {
      bytes += own;
      if (nowMs - atMs > entryTtlMs || bytes > maxCacheBytes) this.#entries.delete(cacheKey);
    }
    return nowMs;
  }
}

function sendResponse(reply: HttpReply, { tag, text, packed }: CachedResponse): HttpReply {
  const { headers } = reply.request;
  reply.headers({ etag: tag, vary: 'accept-encoding' });
  if (headers['if-none-match'] === tag) return reply.code(304).send();
  if (!/\bgzip\b/.test(headers['accept-encoding'] ?? '')) return reply.send(text);
  return reply.header('content-encoding', 'gzip').send(packed);
}

async function buildResponse(
  make: Make,
  before: Promise<CachedResponse> | undefined,
): Promise<CachedResponse> {
  const text = Buffer.from(await make());
  const tag = `"${createHash('sha256').update(text).digest('base64url')}"`;
  const known = await before?.catch(() => undefined);
  return known?.tag === tag ? known : { tag, text, packed: await promisify(gzip)(text, { level }) };
}
