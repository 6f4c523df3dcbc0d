/**
 * Caches a user's tokens for one OpenID Connect provider. The cache file is readable only by its owner. If
 * several commands run concurrently, only one of them refreshes the tokens. This matters because many
 * providers invalidate a refresh token after its first use.
 */
import { mkdir } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { withFileLock } from '../../client/access/file-lock.ts';
import type { Provider, Tokens } from '../../client/access/provider-login.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { readCachedState } from '../../lib/state-file.ts';

/** A token that expires within this time is treated as expired. */
const expiryMarginMs = 30_000;

/** The client secret is kept here, and not in the kubeconfig, whose arguments appear in process lists. */
interface SavedLogin extends Tokens {
  clientSecret?: string | undefined;
}

export class TokenCache {
  readonly #file: string;

  constructor({ url, clientId }: Provider, env: Readonly<Record<string, string | undefined>>) {
    const name = sha256Hex(`${url} ${clientId}`, 16);
    const root = env['GANTRY_HOME'] ? join(env['GANTRY_HOME'], 'cache') : join(homedir(), '.cache', 'gantry');
    this.#file = join(root, 'login', `${name}.json`);
  }

  /** Returns the cached tokens, or undefined if the user has not logged in. */
  async read(): Promise<SavedLogin | undefined> {
    return readCachedState(this.#file);
  }

  async write(tokens: SavedLogin): Promise<void> {
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
    await replaceFile(this.#file, JSON.stringify(tokens), 0o600);
  }

  /**
   * Returns valid tokens, calling `renew` if the cached tokens have expired. A file lock ensures that only
   * one process renews at a time.
   */
  async current(
    nowMs: number,
    renew: (old: SavedLogin | undefined) => Promise<SavedLogin>,
  ): Promise<SavedLogin> {
    const known = await this.read();
    if (known && tokenExpiryMs(known) - nowMs > expiryMarginMs) return known;
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
    return withFileLock(this.#file, async () => {
      const old = await this.read();
      if (old && tokenExpiryMs(old) - nowMs > expiryMarginMs) return old;
      const renewed = await renew(old);
      await this.write(renewed);
      return renewed;
    });
  }
}

/**
 * Returns the ID token's expiry in Unix milliseconds. The signature is not checked here; the API server
 * verifies it.
 */
export function tokenExpiryMs({ idToken }: Tokens): number {
  const [, payload = ''] = idToken.split('.');
  return Number((JSON.parse(Buffer.from(payload, 'base64url').toString()) as { exp?: number }).exp) * 1000;
}
