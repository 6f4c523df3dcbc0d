/**
 * Authenticates the clients of Ingresses for HAProxy (see auth-protocol.ts). It runs in `gantry-ingress`, so
 * HAProxy never holds password hashes and never blocks on hashing.
 *
 * Invariant: the verdict is 200 only if the checks of a known Ingress have passed.
 */
import { once } from 'node:events';
import { chmod, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import type { Clock } from '../../../../../lib/clock.ts';
import { messageOf } from '../../../../../lib/errors.ts';
import type { Logger } from '../../../../../lib/logger.ts';
import { TokenBuckets } from '../../../../../lib/token-buckets.ts';
import type { Authentication } from '../../policies.ts';
import type { ProxyPaths } from '../layout.ts';
import {
  type AuthQuestion,
  type AuthVerdict,
  authTimeoutMs,
  headerOf,
  parseQuestion,
  verdictText,
} from './auth-protocol.ts';
import { ExternalAuthClient } from './external-auth.ts';
import { PasswordChecker, type VerifyPassword } from './password-checker.ts';

export interface AuthServerOptions {
  paths: Pick<ProxyPaths, 'auth' | 'subrequests'>;
  verify: VerifyPassword;
  clock: Clock;
  logger: Logger;
}

/** Limits a namespace's concurrent checks, which pile up if its authentication service does not respond. */
const maxOpenPerNamespace = 500;

export class AuthServer {
  readonly #options: AuthServerOptions;
  readonly #server: Server = createServer((socket) => this.#serve(socket));
  readonly #sockets = new Set<Socket>();
  readonly #passwords: PasswordChecker;
  readonly #external: ExternalAuthClient;
  /** Limits the log lines for each Ingress. */
  readonly #warnings: TokenBuckets;
  /** The number of authentication requests in progress, by namespace. */
  readonly #open = new Map<string, number>();
  #ingresses: ReadonlyMap<string, Authentication> = new Map();

  constructor(options: AuthServerOptions) {
    this.#options = options;
    this.#passwords = new PasswordChecker(options.verify);
    this.#external = new ExternalAuthClient(options.paths.subrequests);
    this.#warnings = new TokenBuckets({ clock: options.clock, burst: 1, refillMs: 10_000 });
  }

  async start(): Promise<void> {
    const path = this.#options.paths.auth;
    await rm(path, { force: true });
    await once(this.#server.listen({ path, backlog: 4_096 }), 'listening');
    // HAProxy's workers run as another user.
    await chmod(path, 0o666);
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    this.#external.close();
    await closed;
  }

  /** Sets how to authenticate the clients of each Ingress, by its `namespace/name`. */
  update(ingresses: ReadonlyMap<string, Authentication> = new Map()): void {
    this.#ingresses = ingresses;
  }

  #serve(socket: Socket): void {
    const abort = new AbortController();
    const timer = this.#options.clock.after(authTimeoutMs, () => abort.abort());
    let text = '';
    this.#sockets.add(socket.setEncoding('latin1'));
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      timer.cancel();
      this.#sockets.delete(socket);
      if (socket.bytesWritten === 0) abort.abort();
    });
    socket.on('data', async (part: string) => {
      text += part;
      const question = parseQuestion(text);
      if (question) socket.end(verdictText(await this.#answer(question, abort.signal)), 'latin1');
    });
  }

  async #answer(question: AuthQuestion, signal: AbortSignal): Promise<AuthVerdict> {
    const { ingress } = question;
    const authentication = this.#ingresses.get(ingress);
    if (!authentication) return { status: 503 };
    const { namespace } = authentication;
    const open = this.#open.get(namespace) ?? 0;
    if (open >= maxOpenPerNamespace) return { status: 503 };
    this.#open.set(namespace, open + 1);
    try {
      return await this.#decide(question, authentication, signal);
    } catch (error) {
      if (this.#warnings.take(ingress))
        this.#options.logger.warn({ ingress, error: messageOf(error) }, 'cannot authenticate a request');
      return { status: 500 };
    } finally {
      const left = (this.#open.get(namespace) ?? 1) - 1;
      if (left > 0) this.#open.set(namespace, left);
      else this.#open.delete(namespace);
    }
  }

  async #decide(question: AuthQuestion, auth: Authentication, signal: AbortSignal): Promise<AuthVerdict> {
    const { basic, external, satisfiesAny, namespace } = auth;
    const first = basic && (await this.#checkPassword(question, basic, namespace));
    const isDecided = first !== undefined && (first.status === 200) === satisfiesAny;
    if (!external || isDecided) return first ?? { status: 503 };
    const second = await this.#external.ask(question, external, signal);
    if (second.status === 200) return { ...first, ...second };
    return satisfiesAny && second.status !== 302 ? (first ?? second) : second;
  }

  async #checkPassword(
    question: AuthQuestion,
    { users, realm }: NonNullable<Authentication['basic']>,
    namespace: string,
  ): Promise<AuthVerdict> {
    const [, encoded = ''] = /^Basic +(\S+)$/i.exec(headerOf(question, 'authorization')) ?? [];
    const [, user, password = ''] = /^([^:]*):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? [];
    const hash = user === undefined ? undefined : users.get(user);
    const result = hash === undefined ? 'wrong' : await this.#passwords.check(namespace, password, hash);
    if (result === 'correct') return { status: 200, hidesCredentials: true };
    if (result === 'busy') return { status: 503 };
    const quoted = Buffer.from(realm.replace(/["\\]/g, '\\$&')).toString('latin1');
    return { status: 401, response: [['www-authenticate', `Basic realm="${quoted}"`]] };
  }
}
