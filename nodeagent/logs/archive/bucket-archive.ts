/**
 * A log archive in an S3 or S3-compatible bucket (MinIO, Ceph, SeaweedFS). The keys, region and endpoint come
 * from an AWS-style credentials file, which is read on every request so that keys can be rotated.
 */
import { AwsV4Signer } from 'aws4fetch';
import { ApiError } from '../../../api/meta/api-error.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ConnectionPool } from '../../../lib/outbound/connection-pool.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { readAll } from '../../../lib/read-all.ts';
import type { LogArchive } from './archive.ts';
import { type CredentialsSource, readBucketCredentials } from './bucket-credentials.ts';

export interface BucketLocation {
  bucket: string;
  /** The key prefix, without leading or trailing slashes. May be empty. */
  prefix: string;
}

const timeoutMs = 30_000;
const maxErrorLetters = 300;
/** The delays before the retries of a request that the service was too busy to serve. */
const retryDelaysMs = [50, 100];

export class BucketArchive implements LogArchive {
  readonly #place: BucketLocation;
  readonly #credentials: CredentialsSource;
  /** The number of keys per list response. S3 returns at most 1000. */
  readonly #pageSize: number;
  readonly #pool = new ConnectionPool({ keepAlive: true, timeout: 4000 });

  constructor(place: BucketLocation, credentials: CredentialsSource, pageSize = 1000) {
    this.#place = place;
    this.#credentials = credentials;
    this.#pageSize = pageSize;
  }

  async put(name: string, bytes: Buffer): Promise<void> {
    await this.#request(this.#keyOf(name), { method: 'PUT', body: new Uint8Array(bytes) });
  }

  async list(prefix: string): Promise<string[]> {
    const names: string[] = [];
    for (let token: string | undefined = ''; token !== undefined;) {
      const query = new URLSearchParams({
        'list-type': '2',
        'encoding-type': 'url',
        'max-keys': String(this.#pageSize),
        prefix: this.#keyOf(prefix),
      });
      if (token !== '') query.set('continuation-token', token);
      const xml = String(await this.#request(`?${query}`, { method: 'GET' }));
      for (const [, key = ''] of xml.matchAll(/<Key>([^<]*)<\/Key>/g))
        names.push(decodeURIComponent(key).slice(this.#keyOf('').length));
      token = /<NextContinuationToken>([^<]+)</.exec(xml)?.[1];
    }
    return names.sort();
  }

  get(name: string): Promise<Buffer> {
    return this.#request(this.#keyOf(name), { method: 'GET' });
  }

  #keyOf(name: string): string {
    return this.#place.prefix === '' ? name : `${this.#place.prefix}/${name}`;
  }

  /**
   * Sends a signed request to the bucket, and returns the response body. On failure, throws ApiError ServiceUnavailable, which includes the
   * error message from the object storage service.
   */
  async #request(path: string, init: { method: string; body?: Uint8Array<ArrayBuffer> }): Promise<Buffer> {
    const { endpoint, ...keys } = await readBucketCredentials(this.#credentials);
    const url = `${endpoint}/${this.#place.bucket}${path.startsWith('?') ? '' : '/'}${path}`;
    const signed = await new AwsV4Signer({ ...init, ...keys, url, service: 's3' }).sign();
    const request = {
      ...init,
      headers: Object.fromEntries(signed.headers),
      signal: AbortSignal.timeout(timeoutMs),
      pool: this.#pool,
    };
    const fail = (error: unknown) => Promise.reject(unavailable(endpoint, messageOf(error)));
    for (let attempt = 0; ; attempt++) {
      const response = await sendOutbound(signed.url, request).catch(fail);
      const body = await readAll(response).catch(fail);
      const { statusCode: status = 0 } = response;
      if (status >= 200 && status < 300) return body;
      const delayMs = status >= 500 || status === 429 ? retryDelaysMs[attempt] : undefined;
      if (delayMs === undefined)
        throw unavailable(endpoint, `${status} ${String(body).slice(0, maxErrorLetters)}`);
      await sleep(systemClock, delayMs);
    }
  }
}

function unavailable(endpoint: string, why: string): ApiError {
  return new ApiError('ServiceUnavailable', `request to the log archive at ${endpoint} failed: ${why}`);
}
