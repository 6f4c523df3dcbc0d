/**
 * Announces load balancer IPs on the local network. A controller (controllers/networking/load-balancer) assigns each IP
 * to a node. That node's agent adds the IP to a network interface with a lifetime of a few seconds, and keeps
 * renewing it. The kernel responds to ARP and NDP requests for the IP, and the node's nftables rules for
 * Services forward the packets.
 *
 * Invariant: if the agent exits or freezes, the IP's lifetime ends before the IP is assigned to another node.
 *
 * A node that cannot reach the API server keeps announcing its IPs. The other nodes may be disconnected too,
 * and then none of them would take over. The node gives up an IP if another machine responds for that IP.
 */

import type { Service } from '../../../api/kinds/resources.ts';
import {
  allocatedAddresses,
  announcerTimeoutSeconds,
  announcingNodeAnnotation,
} from '../../../api/kinds/services/load-balancer.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import { Loop } from '../../../lib/loop.ts';
import type { PartOptions } from '../../part-options.ts';
import { runStartCommand, tryStartCommand } from '../../start-command.ts';
import { familySyntax } from '../ip-family.ts';
import { announce, isAnsweredElsewhere } from './announce.ts';
import { deviceOf, linkNetworks, machineAddressesOf, networksText, readLinks } from './links.ts';

export interface L2AnnouncerOptions extends PartOptions {
  data: { readonly isKnown: boolean; services(): Service[]; onChange(listener: () => void): void };
  /** The name of this node. */
  node: string;
}

const renewMs = (announcerTimeoutSeconds * 1000) / 4;
/**
 * How often an idle node (one that announces no load balancer IPs) rereads its subnets. The node publishes
 * them so that the controller knows which IPs it could announce.
 */
const idleMs = 30_000;

/**
 * The `ip address` options for each IP family. Duplicate address detection is disabled for IPv6, because the
 * node that previously held the address may briefly still have it. IPv6 addresses are also marked as not
 * preferred, so that the machine does not use them as source addresses.
 */
const terms = {
  4: `valid_lft ${announcerTimeoutSeconds} preferred_lft ${announcerTimeoutSeconds}`,
  6: `valid_lft ${announcerTimeoutSeconds} preferred_lft 0 nodad noprefixroute`,
} as const;

const alone = (address: string): string => `${address}/${familySyntax(address).bits}`;

export class L2Announcer {
  readonly #options: L2AnnouncerOptions;
  readonly #loop: Loop;
  readonly #listeners: (() => void)[] = [];
  /** Maps each announced address to its interface. */
  #held: ReadonlyMap<string, string> = new Map();
  #links = '';
  /** The monotonic time of the node's last successful contact with an API server. */
  #lastContactMs = Number.NEGATIVE_INFINITY;

  constructor(options: L2AnnouncerOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#loop = new Loop({
      name: 'answered-addresses',
      step: () => this.#step(),
      intervalMs: idleMs,
      backoff: { baseMs: 200, maxMs: renewMs },
      clock,
      logger,
    });
  }

  /** The subnets of this machine's interfaces and its own addresses in them, such as `10.0.0.0/24,10.0.0.7/32`. */
  get links(): string {
    return this.#links;
  }

  get isAnnouncing(): boolean {
    return this.#held.size > 0;
  }

  /** Records that the node has just contacted an API server successfully. */
  recordApiContact(): void {
    this.#lastContactMs = this.#options.clock.monotonicMs();
  }

  /**
   * Calls `listener` when the machine's subnets (`links`) change, or when the node starts or stops announcing
   * load balancer IPs (`isAnnouncing`).
   */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  async start(): Promise<void> {
    // Ignore a failure of this first sync. The background loop retries the sync and logs the error.
    await this.#step().catch(() => {});
    this.#options.data.onChange(() => {
      if (this.isAnnouncing || this.#wanted().length > 0) this.#loop.wake();
    });
    this.#loop.start();
  }

  /**
   * Stops extending the lifetime of the load balancer IPs on this node's interfaces. The IPs stay on the
   * interfaces until their lifetime expires, so that a restarted agent can take over without an interruption.
   */
  stop(): Promise<void> {
    return this.#loop.stop();
  }

  #wanted(): string[] {
    const { data, node } = this.#options;
    const own = data
      .services()
      .filter(({ metadata }) => metadata.annotations?.[announcingNodeAnnotation] === node);
    const addresses = own.flatMap(allocatedAddresses);
    return [...new Set(addresses.filter((address) => familyOf(address) !== undefined))];
  }

  async #step(): Promise<number> {
    const interfaces = await readLinks();
    const networks = linkNetworks(interfaces);
    const own = machineAddressesOf(interfaces).filter((address) => deviceOf(networks, address));
    // Announcing one of the machine's own addresses would make it expire, or delete it with the Service.
    this.#held = new Map([...this.#held].filter(([address]) => !own.includes(address)));
    const wanted = this.#wanted().flatMap((address) => {
      const device = deviceOf(networks, address);
      return device === undefined || own.includes(address) ? [] : [[address, device] as const];
    });
    const held = new Map(await this.#withoutConflicts(wanted));
    const before = this.#held;
    await this.#assign(held);
    const links = [networksText(networks), ...own.map(alone)].join(',');
    const isOther = links !== this.#links || before.size > 0 !== held.size > 0;
    this.#links = links;
    if (isOther) for (const listener of this.#listeners) listener();
    return held.size > 0 ? renewMs : idleMs;
  }

  async #withoutConflicts(wanted: readonly (readonly [string, string])[]): Promise<typeof wanted> {
    const isCutOff = this.#options.clock.monotonicMs() - this.#lastContactMs > announcerTimeoutSeconds * 1000;
    if (!isCutOff) return wanted;
    const taken = await Promise.all(wanted.map((each) => isAnsweredElsewhere(...each)));
    return wanted.filter((_, index) => !taken[index]);
  }

  async #assign(held: ReadonlyMap<string, string>): Promise<void> {
    const before = this.#held;
    const gone = [...before].filter(([address, device]) => held.get(address) !== device);
    for (const [address, device] of gone)
      await tryStartCommand('ip', ['address', 'delete', alone(address), 'dev', device]);
    const lines = [...held].map(
      ([address, device]) =>
        `address replace ${alone(address)} dev ${device} ${terms[familySyntax(address).family]}\n`,
    );
    if (lines.length > 0) await runStartCommand('ip', ['-batch', '-'], { input: lines.join('') });
    this.#held = held;
    for (const [address, device] of held) if (before.get(address) !== device) this.#announce(address, device);
  }

  #announce(address: string, device: string): void {
    const { logger, node } = this.#options;
    logger.info({ node, address, device }, 'announcing a load balancer IP');
    void announce(address, device).then((problem) => {
      if (problem !== undefined)
        logger.warn({ address, problem }, 'failed to announce a load balancer IP on the local network');
    });
  }
}
