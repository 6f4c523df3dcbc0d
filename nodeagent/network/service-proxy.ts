/**
 * Keeps the kernel's table of service addresses in step with what the node knows of services. The table stays
 * when the agent ends: its tasks run on, and go on to reach services.
 */
import { isDeepStrictEqual } from 'node:util';
import { defaultNamespace } from '../../api/kinds/names.ts';
import type { Service } from '../../api/kinds/resources.ts';
import { externalAddresses } from '../../api/kinds/services/external-addresses.ts';
import { isExternal } from '../../api/kinds/services/node-ports.ts';
import { ipv6RangeAnnotation, serviceRangeAnnotation } from '../../api/kinds/services/service-labels.ts';
import type { Client } from '../../client/client.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { runCommand, tryCommand } from '../command.ts';
import { Demand } from './demand.ts';
import { allowForwarding } from './forwarding.ts';
import { type FamilyWords, familyWords, ofFamily } from './ip-family.ts';
import { type KeptTargets, keptTargets, keptWays, wrongWays } from './kept-ways.ts';
import { HealthDoors } from './l2-announcer/health-doors.ts';
import type { ServiceData } from './service-data.ts';
import { ensureServiceRoute } from './service-route.ts';
import { knownIds, listArguments, serviceTable, type TableFacts } from './service-table.ts';
import { type ServicePortRule, servicePortRules } from './virtual-ips.ts';
import { Waker, type WakerOptions } from './waker.ts';

export interface ServiceProxyOptions {
  data: ServiceData;
  node: string;
  /** One, or one of each IP family. */
  nodeAddresses: readonly string[];
  /** Gives the addresses of its tasks that have some of their own, a range for each family. */
  taskRanges?: () => readonly string[];
  /** For who connects to a service without tasks. */
  client: Client;
  isAllowed?: WakerOptions['isAllowed'];
  logger: Logger;
  clock?: Clock;
}

/** Changes are put through at once; this often the table is looked after anyway, in case somebody flushed it. */
const intervalMs = 60_000;
/** The kernel drops a route with its link, and nobody else would make it again. */
const routesIntervalMs = 5_000;

/** A table of the kernel, for what is of its IP family. */
interface FamilyTable extends FamilyWords {
  nodeAddress: string;
  keptTargets: Record<keyof typeof keptWays, KeptTargets>;
  /** IDs in the table that is in place; undefined: to be looked up. */
  known: string[] | undefined;
}

export class ServiceProxy {
  readonly #options: ServiceProxyOptions;
  readonly #loop: Loop;
  readonly #routes: Loop;
  /** By address of the node: the range of services that it leads. */
  readonly #ranges = new Map<string, string>();
  readonly #demand: Demand;
  readonly #waker: Waker;
  readonly #healthDoors: readonly HealthDoors[];
  readonly #tables: readonly FamilyTable[];

  constructor(options: ServiceProxyOptions) {
    const { logger, clock = systemClock, client, nodeAddresses, isAllowed = () => true } = options;
    this.#options = options;
    this.#tables = nodeAddresses.map((nodeAddress) => ({
      ...familyWords(nodeAddress),
      nodeAddress,
      keptTargets: { UDP: new Map(), TCP: new Map() },
      known: undefined,
    }));
    this.#demand = new Demand({ client, clock, logger });
    const demand = (jobs: readonly string[]) => this.#demand.tell(jobs);
    this.#waker = new Waker({ nodeAddresses, demand, isAllowed, clock, logger });
    this.#healthDoors = nodeAddresses.map((nodeAddress) => new HealthDoors({ ...options, nodeAddress }));
    this.#loop = new Loop({ name: 'service-proxy', step: () => this.#apply(), intervalMs, clock, logger });
    this.#routes = new Loop({
      name: 'service-routes',
      step: async () => {
        for (const [address, range] of this.#ranges) await ensureServiceRoute(range, address);
      },
      intervalMs: routesIntervalMs,
      clock,
      logger,
    });
  }

  /** Resolves when the first table is in place; rejects when this node can have none. */
  async start(): Promise<void> {
    await this.#apply();
    this.#options.data.onChange(() => this.#loop.wake());
    this.#loop.start();
    this.#routes.start();
    this.#demand.start();
  }

  /** What goes into the rules beside services has changed. */
  wake(): void {
    this.#loop.wake();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#routes.stop(), this.#demand.stop()]);
    this.#waker.stop();
    for (const doors of this.#healthDoors) doors.stop();
  }

  async #apply(): Promise<void> {
    const { data, node, nodeAddresses } = this.#options;
    // Nothing known is not nothing there: what an agent before this one put in stays.
    const services = data.isKnown ? data.services() : undefined;
    if (services === undefined) return this.#probe();
    const slicesOf = (namespace: string, name: string) => data.slicesOf(namespace, name);
    const rules = await this.#waker.lead(servicePortRules({ services, slicesOf, node, nodeAddresses }));
    this.#demand.follow(rules);
    const ranges = serviceRangesOf(services);
    // A node whose port leads to another node passes packets on.
    const isOpen = services.some((each) => isExternal(each.spec) || externalAddresses(each).length > 0);
    for (const table of this.#tables) {
      const { family } = table;
      const own = rules.filter(({ address }) => familyWords(address).family === family);
      const [serviceRange] = ofFamily(ranges, family);
      // Where no service has such addresses, nothing is made for them.
      if (family === 6 && own.length === 0 && !serviceRange && table.known === undefined) continue;
      try {
        if (own.length > 0 && isOpen) await allowForwarding(family);
        await this.#follow(table, own, serviceRange);
      } catch (error) {
        // A kernel that cannot do it for the second family does it for the first all the same.
        if (table === this.#tables[0]) throw error;
        this.#options.logger.warn({ err: error, family }, 'services have addresses that lead nowhere here');
      }
    }
    for (const doors of this.#healthDoors) await doors.follow(services, slicesOf);
  }

  async #follow(
    table: FamilyTable,
    rules: readonly ServicePortRule[],
    serviceRange: string | undefined,
  ): Promise<void> {
    const { family, nodeAddress } = table;
    if (serviceRange) {
      this.#ranges.set(nodeAddress, serviceRange);
      await ensureServiceRoute(serviceRange, nodeAddress);
    }
    const [taskRange] = ofFamily(this.#options.taskRanges?.() ?? [], family);
    const wakerPorts = this.#waker.portsOf(family);
    await this.#replaceRules(table, rules, { nodeAddress, taskRange, serviceRange, wakerPorts });
    for (const protocol of ['UDP', 'TCP'] as const)
      await this.#endWrongWays(table, protocol, keptTargets(rules, protocol));
  }

  /** Clients stay with their endpoints; but where the table is not as this agent makes it, it is made anew. */
  async #replaceRules(
    table: FamilyTable,
    rules: readonly ServicePortRule[],
    facts: TableFacts,
  ): Promise<void> {
    const known = table.known ?? knownIds((await tryCommand('nft', listArguments(table))).stdout);
    const text = serviceTable(rules, facts, known);
    const { exitCode } = await tryCommand('nft', ['-f', '-'], { input: text });
    if (exitCode !== 0) await runCommand('nft', ['-f', '-'], { input: serviceTable(rules, facts) });
    table.known = knownIds(text);
  }

  /** Who asks an endpoint that is no more is led to another from now on; not where `conntrack` is missing. */
  async #endWrongWays(
    table: FamilyTable,
    protocol: keyof typeof keptWays,
    targets: KeptTargets,
  ): Promise<void> {
    const before = table.keptTargets[protocol];
    if (isDeepStrictEqual(targets, before)) return;
    table.keptTargets[protocol] = targets;
    const ways = ['-f', table.conntrack, ...keptWays[protocol]];
    const { stdout } = await tryCommand('conntrack', ['-L', ...ways]);
    const gone = [...before.keys()].map((from) => [from, []] as const);
    for (const way of wrongWays(stdout, new Map([...gone, ...targets])))
      await tryCommand('conntrack', ['-D', ...ways, ...way.split(' ')]);
  }

  /** As above, a node does without the second family. */
  async #probe(): Promise<void> {
    const [nodeAddress = ''] = this.#options.nodeAddresses;
    await runCommand('nft', ['--check', '-f', '-'], { input: serviceTable([], { nodeAddress }) });
  }
}

/** The API servers say it of their own service. */
function serviceRangesOf(services: readonly Service[]): string[] {
  const own = services.find(
    ({ metadata }) => metadata.namespace === defaultNamespace && metadata.name === 'kubernetes',
  );
  const annotations = own?.metadata.annotations ?? {};
  return [serviceRangeAnnotation, ipv6RangeAnnotation].flatMap((name) => annotations[name] ?? []);
}
