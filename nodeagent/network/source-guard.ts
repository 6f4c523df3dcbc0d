/**
 * Sees to it that tasks send under their own addresses alone, whatever rights they have in their network: rules, names and answers go by
 * who a packet says it is from. The bridge of the node drops all else that comes from a task's link, before it learns from it.
 *
 *   tasks       the links of tasks
 *   own         who may say what of itself there: the link, its hardware address, and an address of the task
 *   from_task   IPv4, and the questions and answers about it (ARP), by that set; nothing else is sent by a task
 *   own6        the same for IPv6, where tasks have such addresses
 *   answers     of which of these a task may say that it has them: such answers (NDP) are packets of IPv6 themselves
 *
 * What a packet costs does not depend on how many tasks there are. The table stays when the agent ends.
 */
import { readFileSync } from 'node:fs';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { familyOf, rangeOfAddress } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop, type LoopOptions } from '../../lib/loop.ts';
import { runCommand, tryCommand } from '../command.ts';
import { tryStartCommand } from '../start-command.ts';
import { type TaskLink, taskLinks } from './task-networks.ts';

const name = 'gantry-sources';
const inTable = `bridge ${name}`;

/** Text for `nft -f -`. Equal for links in another order. */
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
    // Before the one that leads packets of tasks over the rules of policies.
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

/** Behind the first 64 bits of such an answer: whose place it tells. nft of Debian 12 has no name for it. */
const answeredFor = '@th,64,128';

export interface SourceGuardOptions extends Pick<LoopOptions, 'clock'> {
  /** Where the networks of tasks are on record (TaskNetworks). */
  runDirectory: string;
  logger: Logger;
}

/** So often the kernel is asked whether it still has the table, and links that are gone are taken out. */
const intervalMs = 60_000;

export class SourceGuard {
  readonly #options: SourceGuardOptions;
  readonly #loop: Loop;
  readonly #links = new Map<string, TaskLink>();
  /** What is said to the kernel is said in turn: no table is put in its place that misses a link. */
  readonly #turns = new InFlightLimit(1);
  /** Of the table as it was last put as a whole. */
  #text = '';
  #problem: string | undefined;

  constructor(options: SourceGuardOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#loop = new Loop({
      name: 'source-guard',
      step: () => this.#look(),
      intervalMs,
      ...(clock ? { clock } : {}),
      logger,
    });
  }

  /** Why tasks can send as others here; undefined: they cannot. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Resolves when the tasks of an agent before this one are held to their addresses, if that is possible here. */
  async start(): Promise<void> {
    for (const each of await taskLinks(this.#options.runDirectory)) this.#links.set(each.link, each);
    try {
      await this.#turns.run(() => this.#putWhole());
    } catch (error) {
      this.#problem = messageOf(error);
      this.#options.logger.warn({ err: error }, 'tasks can send under the addresses of others');
    }
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Before anything runs behind the link. Throws when the kernel refuses what it has taken before. */
  async hold(link: TaskLink): Promise<void> {
    this.#links.set(link.link, link);
    if (this.#problem !== undefined) return;
    await this.#turns.run(async () => {
      const input = `${linkElements(link).join('\n')}\n`;
      const { exitCode } = await tryStartCommand('nft', ['-f', '-'], { input });
      if (exitCode !== 0) await this.#putWhole();
    });
  }

  #look(): Promise<void> {
    return this.#turns.run(async () => {
      const { exitCode } = await tryCommand('nft', ['list', 'chain', 'bridge', name, 'prerouting']);
      // In one go with the next lines: a link that is not there yet is not held yet.
      const present = readFileSync('/proc/self/net/dev', 'utf8');
      for (const link of this.#links.keys()) if (!present.includes(`${link}:`)) this.#links.delete(link);
      if (exitCode === 0 && this.#text === sourceTable([...this.#links.values()])) return;
      await this.#putWhole().catch((error) => {
        if (this.#problem === undefined) throw error;
      });
    });
  }

  async #putWhole(): Promise<void> {
    const text = sourceTable([...this.#links.values()]);
    await runCommand('nft', ['-f', '-'], { input: text });
    this.#text = text;
    this.#problem = undefined;
  }
}

/** Repeatable. */
export async function removeSourceTable(): Promise<void> {
  await tryCommand('nft', ['delete', 'table', 'bridge', name]);
}
