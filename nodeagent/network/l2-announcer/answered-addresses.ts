/**
 * Answers on the links of this machine for addresses of load balancers that this node was chosen for (controllers/load-balancer):
 * the kernel has them, for a few seconds at a time, and answers whoever asks (ARP, NDP). What becomes of their packets is up to the
 * rules of services, which every node has.
 *
 * Invariant: an address is had no longer than an agent lives that renews it. When this one ends or is frozen, the kernel takes
 * it away before another node is told to answer. A node that is cut off from the API server goes on, as nobody else may be told
 * either, but gives way to whoever answers beside it.
 */
import type { Service } from '../../../api/kinds/resources.ts';
import {
  allottedAddresses,
  answeringNodeAnnotation,
  answersForSeconds,
} from '../../../api/kinds/services/load-balancer.ts';
import type { Clock } from '../../../lib/clock.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { runCommand, tryCommand } from '../../command.ts';
import { familyWords } from '../ip-family.ts';
import { announce, isAnsweredElsewhere } from './announce.ts';
import { deviceOf, type KernelLink, linkNetworks, networksText } from './links.ts';

export interface AnsweredAddressesOptions {
  data: { readonly isKnown: boolean; services(): Service[]; onChange(listener: () => void): void };
  /** Its name. */
  node: string;
  logger: Logger;
  clock: Clock;
}

const renewMs = (answersForSeconds * 1000) / 4;
/** Where nothing is answered for, links are looked at now and then. */
const idleMs = 30_000;

/**
 * How the kernel has an address. One of IPv6 is had at once, although the node before may have it for a moment longer, and is
 * never preferred: the machine's own connections would come from it.
 */
const terms = {
  4: `valid_lft ${answersForSeconds} preferred_lft ${answersForSeconds}`,
  6: `valid_lft ${answersForSeconds} preferred_lft 0 nodad noprefixroute`,
} as const;

const alone = (address: string): string => `${address}/${familyWords(address).bits}`;

export class AnsweredAddresses {
  readonly #options: AnsweredAddressesOptions;
  readonly #loop: Loop;
  readonly #listeners: (() => void)[] = [];
  /** By address: the device. */
  #held: ReadonlyMap<string, string> = new Map();
  #links = '';
  /** When the node was last heard by an API server (monotonic). */
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(options: AnsweredAddressesOptions) {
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

  /** Networks of this machine's links: `10.0.0.0/24,192.168.1.0/24`. */
  get links(): string {
    return this.#links;
  }

  get isAnswering(): boolean {
    return this.#held.size > 0;
  }

  /** An API server has just confirmed that it knows of this node. */
  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs();
  }

  /** Calls `listener` when one of these is another. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  async start(): Promise<void> {
    // The loop tries again, and says what is wrong.
    await this.#step().catch(() => {});
    this.#options.data.onChange(() => {
      if (this.isAnswering || this.#wanted().length > 0) this.#loop.wake();
    });
    this.#loop.start();
  }

  /** What is had goes on for a moment: the next agent may be there by then. */
  stop(): Promise<void> {
    return this.#loop.stop();
  }

  #wanted(): string[] {
    const { data, node } = this.#options;
    const own = data
      .services()
      .filter(({ metadata }) => metadata.annotations?.[answeringNodeAnnotation] === node);
    const addresses = own.flatMap(allottedAddresses);
    return [...new Set(addresses.filter((address) => familyOf(address) !== undefined))];
  }

  async #step(): Promise<number> {
    const networks = linkNetworks(
      JSON.parse(await runCommand('ip', ['-json', 'address', 'show'])) as KernelLink[],
    );
    const wanted = this.#wanted().flatMap((address) => {
      const device = deviceOf(networks, address);
      return device === undefined ? [] : [[address, device] as const];
    });
    const held = new Map(await this.#withoutRivals(wanted));
    const before = this.#held;
    await this.#have(held);
    const links = networksText(networks);
    const isOther = links !== this.#links || before.size > 0 !== held.size > 0;
    this.#links = links;
    if (isOther) for (const listener of this.#listeners) listener();
    return held.size > 0 ? renewMs : idleMs;
  }

  async #withoutRivals(wanted: readonly (readonly [string, string])[]): Promise<typeof wanted> {
    const isCutOff = this.#options.clock.monotonicMs() - this.#heardMs > answersForSeconds * 1000;
    if (!isCutOff) return wanted;
    const taken = await Promise.all(wanted.map((each) => isAnsweredElsewhere(...each)));
    return wanted.filter((_, index) => !taken[index]);
  }

  async #have(held: ReadonlyMap<string, string>): Promise<void> {
    const before = this.#held;
    const gone = [...before].filter(([address, device]) => held.get(address) !== device);
    for (const [address, device] of gone)
      await tryCommand('ip', ['address', 'delete', alone(address), 'dev', device]);
    const lines = [...held].map(
      ([address, device]) =>
        `address replace ${alone(address)} dev ${device} ${terms[familyWords(address).family]}\n`,
    );
    if (lines.length > 0) await runCommand('ip', ['-batch', '-'], { input: lines.join('') });
    this.#held = held;
    for (const [address, device] of held) if (before.get(address) !== device) this.#announce(address, device);
  }

  #announce(address: string, device: string): void {
    const { logger, node } = this.#options;
    logger.info({ node, address, device }, 'answering for an address of a load balancer');
    void announce(address, device).then((problem) => {
      if (problem !== undefined) logger.warn({ address, problem }, 'nobody was told of the address');
    });
  }
}
