/**
 * The tokens of a person for one provider, in a file that only they can read. Whoever runs several commands at once renews
 * them once: many providers take a refresh token back when it has been used.
 */
import { createHash } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { withFileLock } from '../../client/access/file-lock.ts';
import type { Provider, Tokens } from '../../client/access/provider-login.ts';
import { replaceFile } from '../../client/access/shared-file.ts';

/** A token that ends this soon is as good as over. */
const leastMs = 30_000;

export class TokenCache {
  readonly #file: string;

  constructor({ url, clientId }: Provider, env: Readonly<Record<string, string | undefined>>) {
    const name = createHash('sha256').update(`${url} ${clientId}`).digest('hex').slice(0, 16);
    const root = env['GANTRY_HOME'] ? join(env['GANTRY_HOME'], 'cache') : join(homedir(), '.cache', 'gantry');
    this.#file = join(root, 'login', `${name}.json`);
  }

  /** Undefined when nobody has logged in. */
  async read(): Promise<Tokens | undefined> {
    try {
      return JSON.parse(await readFile(this.#file, 'utf8')) as Tokens;
    } catch {
      return undefined;
    }
  }

  async write(tokens: Tokens): Promise<void> {
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
    await replaceFile(this.#file, JSON.stringify(tokens), 0o600);
  }

  /** Those that are good now; `renew` makes new ones of the old, one process at a time. */
  async current(nowMs: number, renew: (old: Tokens | undefined) => Promise<Tokens>): Promise<Tokens> {
    const known = await this.read();
    if (known && endOf(known) - nowMs > leastMs) return known;
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
    return withFileLock(this.#file, async () => {
      const old = await this.read();
      if (old && endOf(old) - nowMs > leastMs) return old;
      const renewed = await renew(old);
      await this.write(renewed);
      return renewed;
    });
  }
}

/** Milliseconds since the epoch. It is read, not trusted: the API server verifies it. */
export function endOf({ idToken }: Tokens): number {
  const [, payload = ''] = idToken.split('.');
  return Number((JSON.parse(Buffer.from(payload, 'base64url').toString()) as { exp?: number }).exp) * 1000;
}
