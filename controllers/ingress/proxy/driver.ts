/**
 * Brings HAProxy to what the routes say: through its socket where that is enough, else by a reload, in which new processes take
 * over the listening sockets and the old ones finish what they have.
 *
 * Invariant: the files always say what is wanted, so that a HAProxy which starts by itself is right from its first request.
 */
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { Routes } from '../routes.ts';
import { filesFor, spareBackends } from './configuration.ts';
import { type Ask, complaintIn, linesOf } from './control-socket.ts';
import { decideChanges, freshlyRead, type Running } from './decide-changes.ts';
import { type Paths, type Place, pathsIn } from './place.ts';
import { withStandbys } from './watched-servers.ts';

export interface DriverOptions {
  place: Place;
  ask: Ask;
  clock: Clock;
  logger: Logger;
  /** PEM of a certificate and its key, for names that have none. */
  ownCertificate: string;
}

/** Of a backend; for TCP, its connections. */
export interface Requests {
  open: number;
  /** Since the last reload. */
  total: number;
}

const reloadTimeoutMs = 30_000;
/** A master that is just starting a worker forgets that it was asked for another. */
const askAgainMs = 5_000;
/** In a map, of a process that has been told something since it read its files. */
const mark = '=told';

export class Driver {
  readonly #options: DriverOptions;
  readonly #paths: Paths;
  readonly #written = new Map<string, string>();
  /** Tells its routes from those of a program before it, which the same HAProxy may have. */
  readonly #startedMs: number;
  #running: Running | undefined;
  #reloads = 0;

  constructor(options: DriverOptions) {
    this.#options = options;
    this.#paths = pathsIn(options.place);
    this.#startedMs = options.clock.now();
  }

  /** Whether some service is known under the name of a spare backend, which only a reload ends. */
  get isMakeshift(): boolean {
    return (this.#running?.aliases.size ?? 0) > 0;
  }

  /** Those of the routes that HAProxy has now. */
  get backends(): string[] {
    return [...(this.#running?.backends.keys() ?? [])];
  }

  /** By backend. Throws ApiError ServiceUnavailable when HAProxy does not answer. */
  async requests(): Promise<Map<string, Requests>> {
    // Of all proxies, the rows of backends.
    const table = await this.#options.ask(this.#paths.worker, 'show stat -1 2 -1');
    const counted = new Map<string, Requests>();
    for (const row of table.split('\n')) {
      const [name = '', , , , open, , , total] = row.split(',', 8);
      counted.set(name, { open: Number(open), total: Number(total) });
    }
    return new Map(
      this.backends.flatMap((backend) => {
        const requests = counted.get(this.#running?.aliases.get(backend) ?? backend);
        return requests ? [[backend, requests] as const] : [];
      }),
    );
  }

  /** Throws ApiError ServiceUnavailable when HAProxy does not answer, or not as it should: try again. */
  async apply(wanted: Routes, { tidily = false } = {}): Promise<void> {
    const routes = withStandbys(wanted);
    const changes = this.#running && !tidily && decideChanges(this.#running, routes, this.#paths);
    if (changes) {
      await this.#write(routes);
      if (await this.#tell(changes.commands)) {
        this.#running = changes.next;
        return;
      }
    }
    this.#reloads++;
    await this.#write(routes);
    await this.#reload(routes);
    await this.#removeOldKeys(routes);
  }

  /** Removes servers that have no requests left. */
  async removeLeft(): Promise<void> {
    const { leaving } = this.#running ?? {};
    if (!this.#running || !leaving?.size) return;
    const left = new Map(leaving);
    for (const place of leaving.keys())
      if ((await this.#options.ask(this.#paths.worker, `del server ${place}`)) === 'Server deleted.')
        left.delete(place);
    this.#running = { ...this.#running, leaving: left };
  }

  get #generation(): string {
    return `routes-${this.#startedMs}-${this.#reloads}`;
  }

  async #write(routes: Routes): Promise<void> {
    const { place, ownCertificate } = this.#options;
    await mkdir(place.directory, { recursive: true });
    for (const [path, text] of filesFor(routes, { place, generation: this.#generation, ownCertificate })) {
      if (this.#written.get(path) === text) continue;
      await writeFile(`${path}.new`, text, { mode: 0o600 });
      await rename(`${path}.new`, path);
      this.#written.set(path, text);
    }
  }

  /** Also those that a program before this one has written. */
  async #removeOldKeys({ certificates }: Routes): Promise<void> {
    const { directory } = this.#options.place;
    const wanted = new Set([...certificates.keys()].map(this.#paths.certificateOf));
    wanted.add(this.#paths.ownCertificate);
    for (const path of (await readdir(directory)).map((name) => join(directory, name))) {
      if (!path.endsWith('.pem') || wanted.has(path)) continue;
      await rm(path, { force: true });
      this.#written.delete(path);
    }
  }

  /** False when the process is another than the one that is known, or something was not done: it has to read the files. */
  async #tell(commands: readonly string[]): Promise<boolean> {
    if (commands.length === 0) return true;
    const { ask, logger } = this.#options;
    if (!(await ask(this.#paths.worker, `get map ${this.#paths.hosts} ${mark}`)).includes('found=yes'))
      return false;
    for (const line of linesOf(commands)) {
      const complaint = complaintIn(await ask(this.#paths.worker, line));
      if (complaint === undefined) continue;
      logger.warn({ complaint }, 'HAProxy did not do as told, and is reloaded');
      return false;
    }
    return true;
  }

  async #reload(routes: Routes): Promise<void> {
    const { ask, clock } = this.#options;
    this.#running = undefined;
    const deadlineMs = clock.monotonicMs() + reloadTimeoutMs;
    const isRead = async (): Promise<boolean> =>
      (await ask(this.#paths.worker, 'show info').catch(() => '')).includes(
        `description: ${this.#generation}\n`,
      );
    let askedMs = Number.NEGATIVE_INFINITY;
    while (!(await isRead())) {
      if (clock.monotonicMs() - askedMs > askAgainMs) {
        askedMs = clock.monotonicMs();
        // One that has not started yet reads the files when it does.
        await ask(this.#paths.master, 'reload').catch(() => {});
      }
      if (clock.monotonicMs() > deadlineMs)
        throw new ApiError(
          'ServiceUnavailable',
          'HAProxy does not start with these routes: its own log says why',
        );
      await sleep(clock, 20);
    }
    await ask(this.#paths.worker, `add map ${this.#paths.hosts} ${mark} ${mark}`);
    this.#running = freshlyRead(routes, spareBackends);
  }
}
