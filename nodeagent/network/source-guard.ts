/**
 * Prevents tasks from spoofing source addresses, even if they have capabilities in their network namespace.
 * Network policies and DNS trust a packet's source address, and responses to the packet are sent there.
 *
 * An nftables table drops spoofed frames before the bridge learns MAC addresses from them. It contains:
 * - The map `tasks`, which selects the interfaces to check: the host end of each task's veth pair.
 * - The sets `own` (IPv4) and `own6` (IPv6), which list the MAC and IP addresses allowed on each interface.
 * - The set `answers`, which lists the IPv6 addresses that each task may advertise through NDP.
 * - The chain `from_task`, which accepts IP and ARP packets that match these sets, and drops the rest.
 *
 * The cost per packet does not depend on the number of tasks. The table stays in place when the agent exits.
 */

import { readFileSync } from 'node:fs';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { familyOf, rangeOfAddress } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop, type LoopOptions } from '../../lib/loop.ts';
import { tryStartCommand } from '../start-command.ts';
import { tryWorkerCommand } from '../syscalls/workers.ts';
import { LoadedRules } from './ruleset-changes.ts';
import { type TaskLink, taskLinks } from './task-networks.ts';

const name = 'gantry-sources';
const inTable = `bridge ${name}`;

/**
 * Renders the nftables table that checks the source addresses of task traffic, as input for `nft -f -`. The
 * result does not depend on the order of `links`.
 */
export function sourceTable(links: readonly TaskLink[]): string {
  const hasIpv6 = links.some(({ addresses }) => addresses.some(isIpv6));
  return [
    `add table ${inTable}`,
    `delete table ${inTable}`,
    `add table ${inTable}`,
    `add map ${inTable} tasks { type ifname : verdict; }`,
    `add set ${inTable} own { type ifname . ether_addr . ipv4_addr; }`,
    ...(hasIpv6
      ? [
          `add set ${inTable} own6 { type ifname . ether_addr . ipv6_addr; }`,
          `add set ${inTable} answers { typeof iifname . ether saddr . ${answeredFor}; }`,
        ]
      : []),
    `add chain ${inTable} from_task`,
    ...[
      'iifname . ether saddr . ip saddr @own accept',
      'arp hlen 6 arp plen 4 iifname . ether saddr . arp saddr ip @own iifname . arp saddr ether . arp saddr ip @own accept',
      ...(hasIpv6
        ? [
            `icmpv6 type nd-neighbor-advert iifname . ether saddr . ${answeredFor} != @answers drop`,
            'iifname . ether saddr . ip6 saddr @own6 accept',
          ]
        : []),
      'drop',
    ].map((rule) => `add rule ${inTable} from_task ${rule}`),
    // Use hook priority -310, so that this nftables chain runs before the chain that enforces network
    // policies on the bridge.
    `add chain ${inTable} prerouting { type filter hook prerouting priority -310; policy accept; }`,
    `add rule ${inTable} prerouting iifname vmap @tasks`,
    ...links.flatMap(linkElements).sort(),
    '',
  ].join('\n');
}

function linkElements({ link, mac, addresses }: TaskLink): string[] {
  return [
    `add element ${inTable} tasks { "${link}" : jump from_task }`,
    ...addresses.flatMap((address) => {
      const own = `"${link}" . ${mac}`;
      if (!isIpv6(address)) return [`add element ${inTable} own { ${own} . ${address} }`];
      const number = rangeOfAddress(address)?.base.toString(16).padStart(32, '0');
      return [
        `add element ${inTable} own6 { ${own} . ${address} }`,
        `add element ${inTable} answers { ${own} . 0x${number} }`,
      ];
    }),
  ];
}

const isIpv6 = (address: string): boolean => familyOf(address) === 6;

/**
 * The nftables expression for the target address of an IPv6 neighbor advertisement. It is a raw bit offset,
 * because the nft version in Debian 12 has no name for this field.
 */
const answeredFor = '@th,64,128';

export interface SourceGuardOptions extends Pick<LoopOptions, 'clock'> {
  /** The directory in which the agent stores the network configuration of each task (see TaskNetworks). */
  runDirectory: string;
  logger: Logger;
}

/**
 * How often to check that the nftables table with the anti-spoofing rules still exists. Each check also
 * removes the table's entries for deleted network interfaces.
 */
const intervalMs = 60_000;

export class SourceGuard {
  readonly #options: SourceGuardOptions;
  readonly #loop: Loop;
  readonly #links = new Map<string, TaskLink>();
  /** The interfaces whose rules `hold` has not installed yet. */
  readonly #waiting = new Set<TaskLink>();
  /**
   * Runs nftables updates one at a time. Otherwise, replacing the whole table could drop a network interface
   * that another update is adding.
   */
  readonly #updates = new InFlightLimit(1);
  readonly #table = new LoadedRules();
  #problem: string | undefined;

  constructor(options: SourceGuardOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#loop = new Loop({ name: 'source-guard', step: () => this.#resync(), intervalMs, clock, logger });
  }

  /** The reason why spoofing protection is not active, or undefined if it is. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Installs the nftables table with the anti-spoofing rules for existing tasks, and starts the resync loop.
   * If the installation fails, the `problem` property holds the error message.
   */
  async start(): Promise<void> {
    for (const each of await taskLinks(this.#options.runDirectory)) this.#links.set(each.link, each);
    try {
      await this.#updates.run(() => this.#putWhole());
    } catch (error) {
      this.#problem = messageOf(error);
      this.#options.logger.warn(
        { err: error },
        'failed to install the anti-spoofing rules; tasks can spoof source addresses on this node',
      );
    }
    this.#loop.start();
  }

  /** Triggers a check that the table still exists. */
  wake(): void {
    this.#loop.wake();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Allows a task's interface to send packets only from the task's own addresses. Call this before any of the
   * task's containers starts. Throws if spoofing protection is active and the nftables update fails.
   */
  async hold(link: TaskLink): Promise<void> {
    this.#links.set(link.link, link);
    if (this.#problem !== undefined) return;
    this.#waiting.add(link);
    await this.#updates.run(async () => {
      // One update serves all tasks that have waited for it. If it fails, each of the others tries again.
      if (!this.#waiting.delete(link)) return;
      const links = [link, ...this.#waiting];
      const { exitCode } = await tryWorkerCommand('nft', [links.flatMap(linkElements).join('; ')]);
      if (exitCode !== 0) await this.#putWhole();
      for (const each of links) this.#waiting.delete(each);
    });
  }

  #resync(): Promise<void> {
    return this.#updates.run(async () => {
      // Drop the anti-spoofing rules of interfaces that no longer exist. The kernel's interface list must be
      // read synchronously. Otherwise a task could start during the read, be missing from the list, and lose
      // its rules.
      const present = readFileSync('/proc/self/net/dev', 'utf8');
      for (const link of this.#links.keys()) if (!present.includes(`${link}:`)) this.#links.delete(link);
      await this.#putWhole().catch((error) => {
        if (this.#problem === undefined) throw error;
      });
    });
  }

  async #putWhole(): Promise<void> {
    await this.#table.load(sourceTable([...this.#links.values()]));
    this.#problem = undefined;
  }
}

/** Removes the anti-spoofing table. Idempotent. */
export async function removeSourceTable(): Promise<void> {
  await tryStartCommand('nft', ['delete', 'table', 'bridge', name]);
}
