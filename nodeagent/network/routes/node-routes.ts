/**
 * Keeps, for one IP family, the ways to the tasks of other nodes, and the rules on them, as they have to be. They stay when the agent ends: tasks run
 * on. The kernel drops a route with the link it goes over, and nobody else would make it again.
 */
import { type Clock, sleep } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { addressText, type Family, parseRange } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { runCommand, tryCommand } from '../../command.ts';
import { allowForwarding } from '../forwarding.ts';
import { type FamilyWords, familyWords, ofFamily, wordsOf } from '../ip-family.ts';
import { crossingTable, crossingTableName, tunnelPort } from './crossing-table.ts';
import {
  decideWays,
  type KernelRoute,
  type KernelTunnel,
  ownProtocol,
  type RouteMode,
  routeChanges,
  tunnelChanges,
  tunnelDevices,
  tunnelMac,
  type Way,
} from './decide-routes.ts';
import type { RangeData } from './range-data.ts';

export interface NodeRoutesOptions {
  ranges: Pick<RangeData, 'own' | 'others' | 'isLive' | 'onChange' | 'copy'>;
  /** The node's own, of the family that this is about. */
  address: string;
  mode: RouteMode;
  logger: Logger;
  clock: Clock;
}

/** Changes are put through at once; this often the kernel's routes are looked at anyway. */
const intervalMs = 5_000;
/** And this often the rules are made anew, in case somebody flushed them. */
const rulesIntervalMs = 60_000;
const settlingMs = 5_000;

/** Of Ethernet, IP, UDP and VXLAN around a packet. */
const tunnelHeaderBytes = { 4: 50, 6: 70 } as const;
const tunnelId = '77';
const usualMtu = 1500;

export class NodeRoutes {
  readonly #options: NodeRoutesOptions;
  readonly #words: FamilyWords;
  readonly #loop: Loop;
  readonly #listeners: (() => void)[] = [];
  #range: string | undefined;
  #problem: string | undefined;
  #settle: () => void = () => {};
  readonly #settled = new Promise<void>((resolve) => {
    this.#settle = resolve;
  });
  /** Of the rules that were put in last, and when that was. */
  #rules: { text: string; atMs: number } | undefined;

  constructor(options: NodeRoutesOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#words = familyWords(options.address);
    this.#loop = new Loop({ name: 'node-routes', step: () => this.#step(), intervalMs, clock, logger });
  }

  /** What tasks of this node have their addresses from; undefined: nobody has said it yet. */
  get range(): string | undefined {
    return this.#range;
  }

  /** Whether tasks that leave the cluster go as the node; where that is impossible, each has to see to it itself. */
  get masquerades(): boolean {
    return this.#rules !== undefined;
  }

  /** Why tasks of some other nodes are not reached; undefined: all are, as far as it is up to this node. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Calls `listener` when the range or the problem is another. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves after the first try. */
  async start(): Promise<void> {
    // The loop tries again, and says what is wrong.
    await this.#step().catch(() => {});
    this.#options.ranges.onChange(() => this.#loop.wake());
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Resolves when the range is that on record, or after a while: the API server may be away. */
  async whenSettled(): Promise<void> {
    await Promise.race([this.#settled, sleep(this.#options.clock, settlingMs)]);
  }

  async #step(): Promise<void> {
    const { ranges } = this.#options;
    const { isLive } = ranges;
    const [own] = ofFamily(ranges.own, this.#words.family);
    let problem: string | undefined;
    try {
      if (own !== undefined) await this.#apply(own);
    } catch (error) {
      problem = messageOf(error);
      throw error;
    } finally {
      const isNew = own !== this.#range || problem !== this.#problem;
      this.#range = own;
      this.#problem = problem;
      if (isNew) for (const listener of this.#listeners) listener();
      if (isLive) this.#settle();
    }
    await ranges.copy();
  }

  async #apply(own: string): Promise<void> {
    const { ranges, mode } = this.#options;
    const { family, option } = this.#words;
    // For IPv4 the bridge of the tasks does it; for IPv6 it would cut off a machine that has its own address from a router.
    if (family === 6) await allowForwarding(family);
    const known = ranges.others.filter(({ address }) => familyWords(address).family === family);
    const routes = await readJson<KernelRoute>('ip', option, 'route', 'show');
    const ways = decideWays(known, routes, mode);
    const others = known.map(({ range }) => range);
    await this.#putRules(crossingTable(own, ways, others));
    const straight = ways.filter(({ isTunnelled }) => !isTunnelled);
    try {
      if (straight.length < ways.length) await this.#ensureTunnel(own, ways);
    } catch (error) {
      // As on a kernel without VXLAN: the others are reached all the same.
      await this.#ipBatch(routeChanges(straight, routes));
      throw error;
    }
    await this.#ipBatch(routeChanges(ways, routes));
    if (straight.length === ways.length) await removeTunnel(family);
  }

  async #ipBatch(lines: readonly string[]): Promise<void> {
    await batch('ip', lines, this.#words.option);
  }

  async #putRules(text: string): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#rules?.text === text && nowMs - this.#rules.atMs < rulesIntervalMs) return;
    await runCommand('nft', ['-f', '-'], { input: text });
    this.#rules = { text, atMs: nowMs };
  }

  async #ensureTunnel(own: string, ways: readonly Way[]): Promise<void> {
    const { address } = this.#options;
    const { family, option, bits } = this.#words;
    const device = tunnelDevices[family];
    const wanted = {
      mtu: ((await linkMtu(address)) ?? usualMtu) - tunnelHeaderBytes[family],
      mac: tunnelMac(address),
      // Which the bridge of the tasks has, too: whoever speaks from the machine itself is answered through the tunnel.
      end: addressText(parseRange(own).base + 1n),
    };
    const [tunnel] = await readTunnel(family);
    const has = tunnel?.addr_info.some(({ local }) => local === wanted.end);
    if (!has || tunnel?.mtu !== wanted.mtu || tunnel.address !== wanted.mac || !tunnel.flags.includes('UP')) {
      await removeTunnel(family);
      await this.#ipBatch([
        `link add ${device} address ${wanted.mac} mtu ${wanted.mtu} type vxlan id ${tunnelId} local ${address} dstport ${tunnelPort} nolearning`,
        `address add ${wanted.end}/${bits} dev ${device}${family === 6 ? ' nodad' : ''}`,
        `link set ${device} up`,
      ]);
    }
    const present = {
      neighbours: await readJson<KernelTunnel['neighbours'][number]>(
        ...(['ip', option, 'neighbour', 'show', 'dev', device, 'nud', 'permanent'] as const),
      ),
      forwarding: await readJson<KernelTunnel['forwarding'][number]>('bridge', 'fdb', 'show', 'dev', device),
    };
    const changes = tunnelChanges(ways, present, device);
    await this.#ipBatch(changes.ip);
    await batch('bridge', changes.bridge);
  }
}

/** Of the link that has the address: how long its packets may be. */
export async function linkMtu(address: string): Promise<number | undefined> {
  const links = await readJson<{ mtu?: number }>(
    'ip',
    'address',
    'show',
    'to',
    `${address}/${familyWords(address).bits}`,
  );
  return links.find(({ mtu }) => mtu !== undefined)?.mtu;
}

/** Takes out all that any agent has made here. Repeatable. */
export async function removeNodeRoutes(): Promise<void> {
  for (const { family, nft, option } of Object.values(wordsOf)) {
    await tryCommand('nft', ['delete', 'table', nft, crossingTableName]);
    await tryCommand('ip', [option, 'route', 'flush', 'proto', ownProtocol]);
    await removeTunnel(family);
  }
}

async function removeTunnel(family: Family): Promise<void> {
  if ((await readTunnel(family)).length > 0)
    await runCommand('ip', ['link', 'delete', tunnelDevices[family]]);
}

interface TunnelLink {
  mtu: number;
  address: string;
  flags: string[];
  addr_info: { local?: string }[];
}

async function readTunnel(family: Family): Promise<TunnelLink[]> {
  const links = await readJson<TunnelLink & { ifname?: string }>('ip', 'address', 'show', 'type', 'vxlan');
  return links.filter(({ ifname }) => ifname === tunnelDevices[family]);
}

async function readJson<T>(tool: string, ...args: string[]): Promise<T[]> {
  const text = await runCommand(tool, ['-json', ...args]);
  // What a filter leaves out comes as an empty object.
  return text.trim() === '' ? [] : (JSON.parse(text) as T[]);
}

async function batch(tool: string, lines: readonly string[], ...options: string[]): Promise<void> {
  if (lines.length > 0)
    await runCommand(tool, [...options, '-batch', '-'], { input: `${lines.join('\n')}\n` });
}
