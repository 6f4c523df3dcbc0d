/**
 * Accepts connections to Services that are scaled to zero. The agent requests a scale-up, holds the
 * connection until a task is ready, and then proxies the connection to that task. Later connections go
 * directly to the tasks through nftables.
 *
 *   client ─▶ Service IP ─▶ (nftables) a port of this agent ⋯ scale-up ⋯ ready endpoint
 *
 * Invariants: the agent reads nothing from the client until it has connected to a task, so no data is lost. A
 * connection is reset if it waits too long or exceeds the connection limit.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Family } from '../../lib/ip-address.ts';
import { type Random, systemRandom } from '../../lib/random.ts';
import type { PartOptions } from '../part-options.ts';
import { connectTo, relay } from './held-connection.ts';
import { familySyntax, ofFamily } from './ip-family.ts';
import type { ServicePortRule } from './virtual-ips.ts';

export interface WakerOptions extends PartOptions {
  /**
   * The node addresses on which to listen for connections to jobs that are scaled to zero. There is at most
   * one per IP family.
   */
  nodeAddresses: readonly string[];
  /**
   * Asks for the jobs (such as `default/web`) to be scaled up from zero. Called repeatedly while a connection
   * waits.
   */
  demand: (jobs: readonly string[]) => Promise<void>;
  /**
   * Returns whether network policies allow the client to connect to the target. The target is an address and
   * port in nftables syntax, such as `10.0.0.1 . 8080`. The agent must do this check itself, because it
   * connects to the target on the client's behalf. If this function is unset, all connections are allowed.
   */
  isAllowed?: (client: string, target: string) => boolean;
  random?: Random;
  /**
   * The maximum time that a client's connection may wait for a job to scale up from zero. Defaults to two
   * minutes.
   */
  holdMs?: number;
  /**
   * Before the agent proxies a waiting client to a newly started task, it checks that network policies allow
   * the connection. If they do not, the agent keeps rechecking for this long, because the node's policy rules
   * may not include the new task yet. Defaults to three seconds.
   */
  deniedRetryMs?: number;
  /**
   * The maximum number of connections, across all Services, that may wait for a scale-up from zero. Defaults
   * to 1000.
   */
  maxHeld?: number;
}

/**
 * The agent holds a client's connection open while a job scales up from zero. During that time, it repeats
 * the scale-up request at this interval, in case an earlier request had no effect.
 */
const repeatMs = 2_000;
/**
 * After a job has scaled up from zero, the agent proxies the connections that it held to the new task. If
 * connecting to the task fails, the agent tries again after this delay.
 */
const retryMs = 100;

interface Listener {
  server: Server;
  address: string;
  port: number;
  jobs: readonly string[];
  targets: readonly string[];
  /**
   * One callback for each connection that is waiting for its Service to scale up from zero. The callbacks are
   * called when the Service's endpoints become available.
   */
  waiting: Set<() => void>;
}

export class Waker {
  readonly #options: Required<WakerOptions>;
  /** The listeners, keyed by Service address and port (`10.96.0.7 80`). */
  readonly #listeners = new Map<string, Listener>();
  readonly #sockets = new Set<Socket>();
  #held = 0;

  constructor(options: WakerOptions) {
    this.#options = {
      holdMs: 120_000,
      deniedRetryMs: 3_000,
      maxHeld: 1_000,
      random: systemRandom,
      isAllowed: () => true,
      ...options,
    };
  }

  /**
   * Returns the local ports, for one IP family, on which the agent accepts connections to Services that are
   * scaled to zero. Clients must reach these ports only through a Service, so nftables rules block direct
   * connections to them.
   */
  portsOf(family: Family): number[] {
    const listeners = [...this.#listeners.values()].filter(
      ({ address }) => familySyntax(address).family === family,
    );
    return listeners.map(({ port }) => port).sort((left, right) => left - right);
  }

  /**
   * Diverts the TCP traffic of Services that are scaled to zero to this agent, which requests a scale-up and
   * holds each connection until a task is ready.
   *
   * `rules` has one forwarding rule per Service address and port. The result is the same list, with a port of
   * this agent as the endpoint of each diverted Service.
   */
  async lead(rules: readonly ServicePortRule[]): Promise<ServicePortRule[]> {
    const wanted = new Set(rules.filter(canWait).map(keyOf));
    for (const [key, listener] of this.#listeners) if (!wanted.has(key)) this.#close(key, listener);
    const led: ServicePortRule[] = [];
    for (const rule of rules) led.push(canWait(rule) ? await this.#redirect(rule) : rule);
    return led;
  }

  /**
   * Takes the forwarding rule of a Service port whose job can scale to zero. While the port has no endpoints,
   * the result forwards to a socket of this agent, where connections wait for the scale-up.
   *
   * Once there are endpoints, the result is `rule` itself. The agent keeps its socket open, to serve the
   * connections that are already waiting.
   */
  async #redirect(rule: ServicePortRule): Promise<ServicePortRule> {
    const { address, port } = await this.#listenerOf(rule);
    if (rule.targets.length > 0) return rule;
    const { clients: _clients, outside: _outside, ...plain } = rule;
    return { ...plain, targets: [`${address} . ${port}`], fromNode: false };
  }

  stop(): void {
    for (const [key, listener] of this.#listeners) this.#close(key, listener);
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listenerOf(rule: ServicePortRule): Promise<Listener> {
    const { wakes = [], limited = [] } = rule;
    // The agent cannot apply a new version's share of traffic, so waiting connections go to the other tasks.
    const excluded = new Set(limited.flatMap(({ members }) => members));
    const targets = rule.targets.filter((target) => !excluded.has(target));
    const known = this.#listeners.get(keyOf(rule));
    if (known) {
      Object.assign(known, { jobs: wakes, targets });
      if (targets.length > 0) for (const wake of [...known.waiting]) wake();
      return known;
    }
    const [address = ''] = ofFamily(this.#options.nodeAddresses, familySyntax(rule.address).family);
    const server = createServer({ pauseOnConnect: true, allowHalfOpen: true });
    server.listen({ host: address, port: 0 });
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const listener: Listener = { server, address, port, jobs: wakes, targets, waiting: new Set() };
    server.on('connection', (client) => void this.#take(client, listener));
    this.#listeners.set(keyOf(rule), listener);
    return listener;
  }

  async #take(client: Socket, listener: Listener): Promise<void> {
    const { maxHeld, logger } = this.#options;
    client.on('error', () => client.destroy());
    if (this.#held >= maxHeld) {
      logger.warn(
        { jobs: listener.jobs, maxHeld },
        'too many connections are waiting for a job to scale up from zero; rejecting a new connection',
      );
      client.resetAndDestroy();
      return;
    }
    this.#sockets.add(client);
    client.once('close', () => this.#sockets.delete(client));
    this.#held++;
    const task = await this.#findTask(client, listener).finally(() => this.#held--);
    if (task) relay(client, task);
    else client.resetAndDestroy();
  }

  /**
   * Waits for a ready task and connects to it. Returns undefined if the client disconnects or the wait times
   * out.
   */
  async #findTask(client: Socket, listener: Listener): Promise<Socket | undefined> {
    const { clock, random, holdMs, deniedRetryMs, demand, isAllowed, logger } = this.#options;
    const endMs = clock.monotonicMs() + holdMs;
    let refusedMs: number | undefined;
    let askedMs = Number.NEGATIVE_INFINITY;
    while (!client.destroyed && clock.monotonicMs() < endMs) {
      const { targets } = listener;
      const target = targets[Math.floor(random.next() * targets.length)];
      if (target !== undefined && !isAllowed(client.remoteAddress ?? '', target)) {
        refusedMs ??= clock.monotonicMs();
        if (clock.monotonicMs() - refusedMs >= deniedRetryMs) return undefined;
        await this.#change(listener, retryMs);
        continue;
      }
      const task = target === undefined ? undefined : await connectTo(target, clock);
      if (task) return task;
      if (clock.monotonicMs() >= askedMs + repeatMs) {
        askedMs = clock.monotonicMs();
        demand(listener.jobs).catch((error: unknown) =>
          logger.warn(
            { err: error, jobs: listener.jobs },
            'failed to ask the API server to scale a job up from zero for an incoming connection; the job may stay at zero replicas',
          ),
        );
      }
      await this.#change(listener, targets.length > 0 ? retryMs : repeatMs);
    }
    return undefined;
  }

  /** Waits until the endpoints change or `mostMs` has elapsed. */
  #change({ waiting }: Listener, mostMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        waiting.delete(finish);
        resolve();
      };
      const timer = this.#options.clock.after(mostMs, finish);
      waiting.add(finish);
    });
  }

  /** Closes a listener. Connections that are already being proxied continue. */
  #close(key: string, { server, waiting }: Listener): void {
    this.#listeners.delete(key);
    server.close();
    for (const wake of [...waiting]) wake();
  }
}

function canWait({ wakes, protocol }: ServicePortRule): boolean {
  return wakes !== undefined && protocol === 'TCP';
}

function keyOf({ address, port }: Pick<ServicePortRule, 'address' | 'port'>): string {
  return `${address} ${port}`;
}
