/**
 * Takes the connections to services that have no tasks at the moment: holds each until there is a ready one, and then passes
 * on what both sides say. Later connections are led to the tasks by the kernel, and never come here.
 *
 *   client ─▶ address of the service ─▶ (nft) a port of this agent ⋯ demand ⋯ ready endpoint
 *
 * Invariants: of what the client says nothing is read before there is somebody to hear it, so nothing is lost; who waits
 * too long, or is one too many, is refused.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';
import type { Family } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Random, systemRandom } from '../../lib/random.ts';
import { connectTo, relay } from './held-connection.ts';
import { familyWords, ofFamily } from './ip-family.ts';
import type { ServicePortRule } from './virtual-ips.ts';

export interface WakerOptions {
  /** The node's, on which it listens: one, or one of each IP family. */
  nodeAddresses: readonly string[];
  /** Says that somebody wants to reach the jobs (`default/web`). Called again while somebody waits. */
  demand: (jobs: readonly string[]) => Promise<void>;
  /** Whether network policies let the client connect to the task (`10.0.0.1 . 8080`): here it is the agent that does. Default: yes. */
  isAllowed?: (client: string, target: string) => boolean;
  clock: Clock;
  logger: Logger;
  random?: Random;
  /** How long a connection is held at most; default two minutes. */
  holdMs?: number;
  /** So long a new task may be unknown to the rules of policies that allow it; default three seconds. */
  unheardMs?: number;
  /** How many are held at a time, of all services; default 1000. */
  maxHeld?: number;
}

/** Who waits is asked for again, should the first time have been in vain. */
const repeatMs = 2_000;
/** Between two attempts to reach a task that is said to be ready. */
const retryMs = 100;

interface Door {
  server: Server;
  address: string;
  port: number;
  jobs: readonly string[];
  targets: readonly string[];
  /** Called when there are other targets. */
  waiting: Set<() => void>;
}

export class Waker {
  readonly #options: Required<WakerOptions>;
  /** By `10.96.0.7 80`. */
  readonly #doors = new Map<string, Door>();
  readonly #sockets = new Set<Socket>();
  #held = 0;

  constructor(options: WakerOptions) {
    this.#options = {
      holdMs: 120_000,
      unheardMs: 3_000,
      maxHeld: 1_000,
      random: systemRandom,
      isAllowed: () => true,
      ...options,
    };
  }

  /** Ports that are held, for the table of this IP family: from elsewhere nobody gets in. */
  portsOf(family: Family): number[] {
    const doors = [...this.#doors.values()].filter(({ address }) => familyWords(address).family === family);
    return doors.map(({ port }) => port).sort((left, right) => left - right);
  }

  /** The rules, where those that lead nowhere and may wake a job lead here. */
  async lead(rules: readonly ServicePortRule[]): Promise<ServicePortRule[]> {
    const wanted = new Set(rules.filter(canWait).map(keyOf));
    for (const [key, door] of this.#doors) if (!wanted.has(key)) this.#close(key, door);
    const led: ServicePortRule[] = [];
    for (const rule of rules) led.push(canWait(rule) ? await this.#leadIn(rule) : rule);
    return led;
  }

  /** With tasks it has a door as well: for who waited until they came. */
  async #leadIn(rule: ServicePortRule): Promise<ServicePortRule> {
    const { address, port } = await this.#doorOf(rule);
    if (rule.targets.length > 0) return rule;
    const { clients: _clients, outside: _outside, ...plain } = rule;
    return { ...plain, targets: [`${address} . ${port}`], fromNode: false };
  }

  stop(): void {
    for (const [key, door] of this.#doors) this.#close(key, door);
    for (const socket of this.#sockets) socket.destroy();
  }

  async #doorOf(rule: ServicePortRule): Promise<Door> {
    const { wakes = [], targets } = rule;
    const known = this.#doors.get(keyOf(rule));
    if (known) {
      Object.assign(known, { jobs: wakes, targets });
      if (targets.length > 0) for (const wake of [...known.waiting]) wake();
      return known;
    }
    const [address = ''] = ofFamily(this.#options.nodeAddresses, familyWords(rule.address).family);
    const server = createServer({ pauseOnConnect: true, allowHalfOpen: true });
    server.listen({ host: address, port: 0 });
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const door: Door = { server, address, port, jobs: wakes, targets, waiting: new Set() };
    server.on('connection', (client) => void this.#take(client, door));
    this.#doors.set(keyOf(rule), door);
    return door;
  }

  async #take(client: Socket, door: Door): Promise<void> {
    const { maxHeld, logger } = this.#options;
    client.on('error', () => client.destroy());
    if (this.#held >= maxHeld) {
      logger.warn({ jobs: door.jobs, maxHeld }, 'too many connections wait for a task: one more is refused');
      client.resetAndDestroy();
      return;
    }
    this.#sockets.add(client);
    client.once('close', () => this.#sockets.delete(client));
    this.#held++;
    const task = await this.#findTask(client, door).finally(() => this.#held--);
    if (task) relay(client, task);
    else client.resetAndDestroy();
  }

  /** A connection to a task; undefined when the client has gone, or none came in time. */
  async #findTask(client: Socket, door: Door): Promise<Socket | undefined> {
    const { clock, random, holdMs, unheardMs, demand, isAllowed, logger } = this.#options;
    const endMs = clock.monotonicMs() + holdMs;
    let refusedMs: number | undefined;
    let askedMs = Number.NEGATIVE_INFINITY;
    while (!client.destroyed && clock.monotonicMs() < endMs) {
      const { targets } = door;
      const target = targets[Math.floor(random.next() * targets.length)];
      if (target !== undefined && !isAllowed(client.remoteAddress ?? '', target)) {
        refusedMs ??= clock.monotonicMs();
        if (clock.monotonicMs() - refusedMs >= unheardMs) return undefined;
        await this.#change(door, retryMs);
        continue;
      }
      const task = target === undefined ? undefined : await connectTo(target, clock);
      if (task) return task;
      if (clock.monotonicMs() >= askedMs + repeatMs) {
        askedMs = clock.monotonicMs();
        demand(door.jobs).catch((error: unknown) =>
          logger.warn({ err: error, jobs: door.jobs }, 'nobody could be told that a connection waits'),
        );
      }
      await this.#change(door, targets.length > 0 ? retryMs : repeatMs);
    }
    return undefined;
  }

  /** Until there are other targets, or `mostMs` have passed. */
  #change({ waiting }: Door, mostMs: number): Promise<void> {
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

  /** Who is being served goes on. */
  #close(key: string, { server, waiting }: Door): void {
    this.#doors.delete(key);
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
