/**
 * Applies the desired routes to HAProxy. Uses the control socket where possible. Otherwise it reloads
 * HAProxy: new processes take over the listening sockets while the old ones finish their requests.
 *
 * Invariant: the files on disk always reflect the desired routes, so an HAProxy that restarts on its own
 * routes correctly from its first request.
 */
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Clock } from '../../../../lib/clock.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { poll } from '../../../../lib/poll.ts';
import type { Routes } from '../routes.ts';
import { filesFor, spareBackends } from './configuration.ts';
import { firstErrorLine, linesOf, type SendCommand } from './control-socket.ts';
import { decideChanges, type RunningState, stateAfterReload } from './decide-changes.ts';
import { withStandbys } from './health-checks.ts';
import { type ProxyLayout, type ProxyPaths, pathsIn } from './layout.ts';

export interface DriverOptions {
  place: ProxyLayout;
  sendCommand: SendCommand;
  clock: Clock;
  logger: Logger;
  /** The fallback certificate and key (PEM) for hosts that have no certificate. */
  ownCertificate: string;
}

/** The request counts of a backend. For a TCP backend, these count connections. */
export interface Requests {
  open: number;
  /** The number of requests since HAProxy was last reloaded. */
  total: number;
}

const reloadTimeoutMs = 30_000;
/**
 * How often to repeat the reload command. The HAProxy master drops a reload request that arrives while it is
 * starting a worker.
 */
const reloadRetryMs = 5_000;
/**
 * A marker entry for detecting HAProxy restarts. After each reload, the driver adds the marker to HAProxy's
 * in-memory map of hosts, but not to the map file. If the marker is missing later, HAProxy has restarted in
 * the meantime.
 */
const mark = '=told';

export class Driver {
  readonly #options: DriverOptions;
  readonly #paths: ProxyPaths;
  readonly #written = new Map<string, string>();
  /**
   * The time at which this driver started. It is part of the ID that the driver gives to each HAProxy
   * configuration. HAProxy may still be running a configuration from a previous driver process, and the start
   * time keeps the IDs distinct.
   */
  readonly #startedMs: number;
  /** The backend that last used each spare. It outlasts a reload, because requests are logged when they end. */
  readonly #borrowers = new Map<string, string>();
  #running: RunningState | undefined;
  #reloads = 0;

  constructor(options: DriverOptions) {
    this.#options = options;
    this.#paths = pathsIn(options.place);
    this.#startedMs = options.clock.now();
  }

  /**
   * Whether HAProxy needs a reload to show the right backend names in its logs and metrics.
   *
   * HAProxy cannot add a backend at runtime, so its configuration includes empty backends named `spare-0`,
   * `spare-1` and so on. A new Service borrows one of them, and appears under that name until the next
   * reload.
   */
  get usesSpareBackends(): boolean {
    return (this.#running?.aliases.size ?? 0) > 0;
  }

  /** The names of all backends that HAProxy currently has, whether or not they are healthy. */
  get backends(): string[] {
    return [...(this.#running?.backends.keys() ?? [])];
  }

  /** Returns the backend that appears under this name in HAProxy's log. The two differ for a spare backend. */
  backendOf(name: string): string {
    return this.#borrowers.get(name) ?? name;
  }

  /**
   * Returns the request counts of each backend. Throws ApiError ServiceUnavailable if HAProxy does not
   * respond.
   */
  async requests(): Promise<Map<string, Requests>> {
    // The arguments of `show stat` select what HAProxy reports: the first -1 means all proxies, and 2 means
    // backends only.
    const table = await this.#options.sendCommand(this.#paths.worker, 'show stat -1 2 -1');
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

  /**
   * Applies the routes to HAProxy, without reloading it if possible. Throws ApiError ServiceUnavailable if
   * HAProxy does not respond or fails to load the routes. The caller should then retry.
   *
   * Set `tidily` to force a reload, which cleans up backend names. A Service that was added without a reload
   * appears in logs and metrics under a temporary name such as `spare-0`.
   */
  async apply(wanted: Routes, { tidily = false } = {}): Promise<void> {
    const routes = withStandbys(wanted);
    const changes = this.#running && !tidily && decideChanges(this.#running, routes, this.#paths);
    if (changes) {
      for (const [backend, spare] of changes.next.aliases) this.#borrowers.set(spare, backend);
      await this.#write(routes);
      if (await this.#sendCommands(changes.commands)) {
        this.#running = changes.next;
        return;
      }
    }
    this.#reloads++;
    await this.#write(routes);
    await this.#reload(routes);
    await this.#removeOldKeys(routes);
  }

  /**
   * Removes draining backend servers from HAProxy. A server that still has requests in progress stays until a
   * later call.
   */
  async removeLeft(): Promise<void> {
    const { leaving } = this.#running ?? {};
    if (!this.#running || !leaving?.size) return;
    const left = new Map(leaving);
    for (const place of leaving.keys())
      if ((await this.#options.sendCommand(this.#paths.worker, `del server ${place}`)) === 'Server deleted.')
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

  /**
   * Deletes the certificate files that are no longer used, including those that a previous driver process
   * wrote.
   */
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

  /**
   * Sends the commands to HAProxy. Returns false if a reload is needed, because HAProxy has restarted or
   * rejected a command.
   */
  async #sendCommands(commands: readonly string[]): Promise<boolean> {
    if (commands.length === 0) return true;
    const { sendCommand, logger } = this.#options;
    if (
      !(await sendCommand(this.#paths.worker, `get map ${this.#paths.hosts} ${mark}`)).includes('found=yes')
    )
      return false;
    for (const line of linesOf(commands)) {
      const complaint = firstErrorLine(await sendCommand(this.#paths.worker, line));
      if (complaint === undefined) continue;
      logger.warn(
        { complaint },
        'HAProxy rejected a runtime update of its routes; reloading HAProxy instead',
      );
      return false;
    }
    return true;
  }

  async #reload(routes: Routes): Promise<void> {
    const { sendCommand, clock } = this.#options;
    this.#running = undefined;
    let askedMs = Number.NEGATIVE_INFINITY;
    const isLoaded = async (): Promise<boolean> => {
      const info = await sendCommand(this.#paths.worker, 'show info').catch(() => '');
      if (info.includes(`description: ${this.#generation}\n`)) return true;
      if (clock.monotonicMs() - askedMs > reloadRetryMs) {
        askedMs = clock.monotonicMs();
        // Ignore errors: an HAProxy that has not started yet will read the files when it starts.
        await sendCommand(this.#paths.master, 'reload').catch(() => {});
      }
      return false;
    };
    if (!(await poll(isLoaded, { clock, intervalMs: 20, timeoutMs: reloadTimeoutMs })))
      throw new ApiError(
        'ServiceUnavailable',
        "HAProxy did not load the new configuration in time; see the proxy container's log for the cause",
      );
    await sendCommand(this.#paths.worker, `add map ${this.#paths.hosts} ${mark} ${mark}`);
    this.#running = stateAfterReload(routes, spareBackends);
  }
}
