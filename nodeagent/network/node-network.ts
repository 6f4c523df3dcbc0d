/**
 * The network of a node as its tasks see it: the names of services, answered by this agent's DNS, and their
 * addresses, translated by the kernel. What cannot be had here is said in the node's conditions, and tasks do without.
 */
import { existsSync, readFileSync } from 'node:fs';
import { taskNetworksCondition } from '../../api/kinds/names.ts';
import { awaitsRange } from '../../api/kinds/nodes/node-ranges.ts';
import type { Service } from '../../api/kinds/resources.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { isInRange, parseRange } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { systemRandom } from '../../lib/random.ts';
import { DnsServer } from '../dns/dns-server.ts';
import { Forwarder, type Resolver } from '../dns/forwarder.ts';
import { parseResolvConf, type TaskResolution } from '../dns/resolv-conf.ts';
import { kubernetesZone } from '../dns/zone.ts';
import { automatic } from '../flag-values.ts';
import { familyWords } from './ip-family.ts';
import { AnsweredAddresses } from './l2-announcer/answered-addresses.ts';
import { NodePolicies, type NodePoliciesOptions } from './policies/node-policies.ts';
import type { RouteMode } from './routes/decide-routes.ts';
import { NodeRoutes } from './routes/node-routes.ts';
import { RangeData } from './routes/range-data.ts';
import { ServiceData } from './service-data.ts';
import { ServiceProxy } from './service-proxy.ts';
import { SourceGuard } from './source-guard.ts';

export interface NodeNetworkOptions {
  client: Client;
  /** The node's: one, or one of each IP family, the first being that which it is known by. */
  addresses: readonly string[];
  /** Last part of the cluster's names. */
  cell: string;
  /** 0: no DNS on this node. */
  dnsPort: number;
  /** The node's name. */
  node: string;
  /** Whether the kernel is to lead addresses of services to endpoints, for everything in the agent's network namespace. */
  serviceProxy: 'nft' | 'none';
  /** Where tasks have their own networks from, `10.88.1.0/24,fd88:0:0:1::/64`; `auto`: what the controllers say; absent: they have none. */
  taskCidr?: string | undefined;
  /** How tasks of other nodes are reached; default: auto. */
  routes?: RouteMode;
  /** Of this node. */
  tasks: NodePoliciesOptions['tasks'];
  /** For what must outlive the agent. */
  directory: string;
  /** Where the networks of tasks are on record. */
  runDirectory: string;
  logger: Logger;
  clock?: Clock;
}

const awaitingRange =
  'the node waits for addresses for its tasks, which the controllers allot (--cluster-cidr)';

export class NodeNetwork {
  readonly data: ServiceData;
  readonly #options: NodeNetworkOptions;
  #dns: readonly DnsServer[] = [];
  #resolution: TaskResolution | undefined;
  readonly #proxy: ServiceProxy | undefined;
  /** Where this node answers for others than itself; undefined where it leads no addresses. */
  readonly answered: AnsweredAddresses | undefined;
  /** Who may reach tasks with addresses of their own, and whom these may; undefined where there are none. */
  readonly policies: NodePolicies | undefined;
  /** Holds tasks to their own addresses; undefined where they have none. */
  readonly sources: SourceGuard | undefined;
  readonly #ranges: RangeData | undefined;
  /** For each family that the node has an address of; none: its tasks have no addresses of their own. */
  readonly #routes: readonly NodeRoutes[];
  #proxyProblem: string | undefined = 'the service proxy is switched off on this node';
  #dnsProblem = 'DNS is switched off on this node';

  constructor(options: NodeNetworkOptions) {
    const { client, directory, node, addresses, taskCidr, logger, clock = systemClock } = options;
    this.#options = options;
    this.data = new ServiceData({ client, directory, logger, clock });
    const given = taskCidr === automatic ? undefined : taskCidr?.split(',');
    const taskRanges = () => this.taskRanges;
    if (taskCidr === undefined) this.#routes = [];
    else {
      this.sources = new SourceGuard({ runDirectory: options.runDirectory, logger, clock });
      const ranges = new RangeData({ client, node, given, directory, logger, clock });
      this.#ranges = ranges;
      const mode = options.routes ?? 'auto';
      this.#routes = addresses.map((address) => new NodeRoutes({ ranges, address, mode, logger, clock }));
      this.policies = new NodePolicies({
        client,
        services: this.data,
        tasks: options.tasks,
        nodeAddresses: addresses,
        taskRanges,
        directory,
        logger,
        clock,
      });
    }
    if (options.serviceProxy === 'nft') {
      this.answered = new AnsweredAddresses({ data: this.data, node, logger, clock });
      this.#proxy = new ServiceProxy({
        data: this.data,
        client,
        node,
        nodeAddresses: addresses,
        taskRanges,
        isAllowed: (from, target) => this.policies?.isAllowed(from, target) ?? true,
        logger,
        clock,
      });
    }
  }

  /** How tasks find names; undefined where they do it as the node does. */
  get resolution(): TaskResolution | undefined {
    return this.#resolution;
  }

  /** Where tasks have their addresses from, a range for each IP family; none: there are none, or not all of them yet. */
  get taskRanges(): readonly string[] {
    const all = this.#ranges?.own ?? [];
    const present = this.#routes.flatMap(({ range }) => range ?? []);
    const families = new Set(this.#options.addresses.map((address) => familyWords(address).family));
    const own = all.filter((range) => families.has(familyWords(range).family));
    return own.every((range) => present.includes(range)) ? own : [];
  }

  /** Why tasks would not find what they need here; undefined: they do. */
  get notReady(): { reason: string; message: string } | undefined {
    if (this.#routes.length === 0 || this.taskRanges.length > 0) return undefined;
    return { reason: 'NetworkNotReady', message: awaitingRange };
  }

  /** Whether tasks that leave the cluster go as the node without a rule of their own. */
  get masquerades(): boolean {
    const used = this.#routes.filter(({ range }) => range !== undefined);
    return used.length > 0 && used.every(({ masquerades }) => masquerades);
  }

  /** Resolves when it is known what this node has, as far as anybody tells it. */
  async whenSettled(): Promise<void> {
    await Promise.all(this.#routes.map((routes) => routes.whenSettled()));
  }

  /** Calls `listener` when the node has its addresses for tasks, or others than before. */
  onChange(listener: () => void): void {
    for (const routes of this.#routes) routes.onChange(listener);
  }

  get hasVirtualIps(): boolean {
    return this.#proxyProblem === undefined;
  }

  async start(): Promise<void> {
    await Promise.all([this.data.start(), this.#ranges?.start(), this.sources?.start()]);
    await Promise.all(this.#routes.map((routes) => routes.start()));
    if (this.#proxy) await this.#startProxy(this.#proxy);
    if (this.#options.dnsPort > 0) await this.#startDns();
  }

  async stop(): Promise<void> {
    await Promise.all([
      this.data.stop(),
      this.#ranges?.stop(),
      ...[...this.#routes].map((routes) => routes.stop()),
      ...this.#dns.map((dns) => dns.close()),
      this.sources?.stop(),
      this.#proxy?.stop(),
      this.answered?.stop(),
    ]);
  }

  conditions(): NewCondition[] {
    const dns = this.#resolution?.nameservers.join();
    return [
      this.#taskNetworks(),
      dns
        ? { type: 'ServiceNames', status: 'True', reason: 'DnsAnswers', message: `DNS on ${dns}` }
        : { type: 'ServiceNames', status: 'False', reason: 'NoDns', message: this.#dnsProblem },
      this.hasVirtualIps
        ? {
            type: 'ServiceAddresses',
            status: 'True',
            reason: 'NftTranslates',
            message: 'addresses of services lead to their endpoints',
          }
        : {
            type: 'ServiceAddresses',
            status: 'False',
            reason: 'NamesOnly',
            message: this.#proxyProblem ?? '',
          },
    ];
  }

  #taskNetworks(): NewCondition {
    const type = taskNetworksCondition;
    if (this.notReady) return { type, status: 'False', reason: awaitsRange, message: awaitingRange };
    if (this.#routes.length === 0) {
      const message = 'tasks share the address and the ports of their node';
      return { type, status: 'False', reason: 'NetworkOfTheNode', message };
    }
    const problem = this.#routeProblem;
    const forgery = this.sources?.problem;
    const where = this.taskRanges.join(' and ');
    const message = `tasks can have an address of their own in ${where}${forgery ? `, and send under those of others (${forgery})` : ''}`;
    return problem === undefined
      ? { type, status: 'True', reason: 'OwnNetworks', message }
      : {
          type,
          status: 'True',
          reason: 'RoutesMissing',
          message: `${message}, but some nodes and they do not reach each other: ${problem}`,
        };
  }

  get #routeProblem(): string | undefined {
    const mistaken = this.#ranges?.mistaken;
    return mistaken === undefined
      ? this.#routes.find(({ problem }) => problem !== undefined)?.problem
      : `the Node says ${mistaken}, and keeps that until it is deleted and the agent started again`;
  }

  /** Services of the namespace whose addresses lead anywhere here. */
  linkedServices(namespace: string): Service[] {
    if (!this.hasVirtualIps) return [];
    return this.data.services().filter(({ metadata }) => metadata.namespace === namespace);
  }

  async #startProxy(proxy: ServiceProxy): Promise<void> {
    try {
      await proxy.start();
      this.onChange(() => proxy.wake());
      // Only a node that can lead them on.
      await this.answered?.start();
      this.#proxyProblem = undefined;
    } catch (error) {
      this.#proxyProblem = `names lead to endpoints instead: ${(error as Error).message}`;
      this.#options.logger.warn({ err: error }, 'addresses of services lead nowhere on this node');
    }
  }

  async #startDns(): Promise<void> {
    const { addresses, cell, dnsPort, logger, clock = systemClock } = this.#options;
    const options = {
      zone: {
        names: this.data,
        zones: [cell, kubernetesZone],
        hasVirtualIps: () => this.hasVirtualIps,
        random: systemRandom,
      },
      forwarder: new Forwarder({ resolvers: () => resolversOf(addresses), clock }),
      isOwn: ownAddresses(addresses, () => this.taskRanges),
      logger,
    };
    for (const address of addresses) {
      const dns = new DnsServer(options);
      try {
        await dns.listen(address, dnsPort);
        this.#dns = [...this.#dns, dns];
        // One is asked: some programs would ask all of them each time.
        this.#resolution ??= { nameservers: [address], zone: cell };
      } catch (error) {
        this.#dnsProblem = `DNS cannot listen on ${address}: ${(error as Error).message}`;
        logger.warn({ address, err: error }, 'no DNS at this address of the node');
      }
    }
  }
}

/** Those the node itself asks; a server must not ask itself. */
function resolversOf(own: readonly string[]): Resolver[] {
  const file = '/etc/resolv.conf';
  const { nameservers } = parseResolvConf(existsSync(file) ? readFileSync(file, 'utf8') : '');
  return nameservers.filter((each) => !own.includes(each)).map((each) => ({ address: each, port: 53 }));
}

/** Those of the node and of its tasks. */
export function ownAddresses(
  addresses: readonly string[],
  taskRanges: () => readonly string[] = () => [],
): (from: string) => boolean {
  return (from) =>
    addresses.includes(from) ||
    ['127.0.0.0/8', '::1/128', ...taskRanges()].some((range) => isInRange(parseRange(range), from));
}
