/**
 * Keeps the nftables rules in sync with the network policies and the node's tasks. The rules stay in place
 * when the agent exits and while the policies are unknown.
 *
 * Invariant: a task's containers start only after the rules for its address are installed.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Direction, isolationOf } from '../../../api/kinds/networking/policies/isolation.ts';
import { allowedBy, type ConnectionAttempt } from '../../../api/kinds/networking/policies/rule-match.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Clock, systemClock, waitAtMost } from '../../../lib/clock.ts';
import { Loop } from '../../../lib/loop.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { tryStartCommand } from '../../start-command.ts';
import {
  type Addresses,
  allAddresses,
  type FamilySyntax,
  familySyntax,
  syntaxByFamily,
} from '../ip-family.ts';
import { LocalRouting } from '../local-routing.ts';
import { LoadedRules } from '../ruleset-changes.ts';
import { ClosedRoutes } from './closed-routes.ts';
import { decideTable, type LocalTask, type PolicyTable } from './decide-table.ts';
import { PolicyData, type PolicyDataOptions } from './policy-data.ts';
import { policyTableName, tableChanges, wholeTable } from './table-text.ts';

interface Addressed extends Partial<Addresses> {
  task: Task;
  cleaned?: boolean;
}

export interface NodePoliciesOptions extends Omit<PolicyDataOptions, 'clock'> {
  /** Returns the tasks on this node. Policies apply only to tasks that have their own IP address. */
  tasks: () => readonly Addressed[];
  nodeAddresses: readonly string[];
  /** Returns the node's task CIDRs, one per IP family. */
  taskRanges: () => readonly string[];
  clock?: Clock;
}

/**
 * How often the agent restores rules that another program may have changed. Policy changes are applied
 * immediately.
 */
const intervalMs = 60_000;
/**
 * How long a starting task waits for the network policies to load. After this time the start fails, and the
 * agent retries it.
 */
const loadTimeoutMs = 5_000;

export class NodePolicies {
  readonly #options: NodePoliciesOptions;
  readonly #clock: Clock;
  readonly #data: PolicyData;
  readonly #loop: Loop;
  readonly #restoring: Loop;
  /**
   * The IP addresses that starting tasks are about to receive. The agent gives a task its addresses only
   * after the network policy rules for those addresses are installed.
   */
  readonly #pendingAddresses = new WeakMap<Addressed, Addresses>();
  #started: Promise<void> | undefined;
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /**
   * The network policy rule table that was last installed for each IP family. If it is undefined, the table is
   * rebuilt in full.
   */
  readonly #tables = new Map<FamilySyntax, PolicyTable | undefined>();
  readonly #wholeTables = new Map<FamilySyntax, LoadedRules>();
  /** Whether the next sync must not assume that the kernel still has the rules that were installed. */
  #isInDoubt = false;
  /** Whether the agent has removed its nftables tables for network policies, because no policies exist. */
  #isCleared = false;
  #hasWarned = false;
  readonly #routing = new LocalRouting();
  readonly #closed: ClosedRoutes;

  constructor(options: NodePoliciesOptions) {
    const { clock = systemClock, logger } = options;
    this.#options = options;
    this.#clock = clock;
    this.#data = new PolicyData({ ...options, clock });
    this.#closed = new ClosedRoutes((namespace) => options.services.slicesClosedTo(namespace), logger);
    this.#loop = new Loop({
      name: 'network-policies',
      step: () => this.#resync(),
      intervalMs,
      clock,
      logger,
    });
    const restore = (): Promise<void> => {
      this.#isInDoubt = true;
      return this.#apply();
    };
    this.#restoring = new Loop({ name: 'network-policy-rules', step: restore, intervalMs, clock, logger });
  }

  /**
   * Starts the loop that syncs the network policy rules. Call it only after the agent has loaded its existing
   * tasks. Otherwise the sync would remove the rules of those tasks.
   */
  start(): void {
    this.#data.onChange(() => this.#loop.wake());
    this.#loop.start();
    this.#restoring.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#restoring.stop()]);
    await this.#started;
    await Promise.all([this.#data.stop(), this.#running.catch(() => {})]);
  }

  /** Triggers a sync, for example after a task's labels have changed. */
  wake(): void {
    this.#loop.wake();
  }

  /** Installs the nftables rules again, after another program has removed them. */
  restoreRules(): void {
    this.#restoring.wake();
  }

  /**
   * Installs the network policy rules for these IP addresses, and then assigns the addresses to the task.
   *
   * If the policies have not been loaded from the API server yet, waits for them. Throws ApiError
   * ServiceUnavailable if they do not load in time. There is no wait if the task already has these addresses,
   * because the rules for them are then already installed.
   */
  async protect(record: Addressed, addresses: Addresses): Promise<void> {
    await this.#startData();
    if (!this.#data.isKnown) {
      if (isDeepStrictEqual(allAddresses(record), allAddresses(addresses))) return;
      await waitAtMost(this.#clock, loadTimeoutMs, this.#data.whenKnown());
      if (!this.#data.isKnown)
        throw new ApiError(
          'ServiceUnavailable',
          "cannot set up the task's network until the node has received the network policies from the API server",
        );
    }
    this.#pendingAddresses.set(record, addresses);
    await this.#apply();
    Object.assign(record, addresses);
    this.#pendingAddresses.delete(record);
  }

  /**
   * Returns whether network policies allow `client` to connect to `target`. `target` is an address and port
   * in nftables syntax, such as `10.64.0.5 . 8080`.
   *
   * The agent calls this for the connections that it proxies. Those connections appear to come from the node,
   * so nftables cannot check them.
   */
  isAllowed(client: string, target: string): boolean {
    if (!this.#data.isKnown) return false;
    const [address = '', port] = target.split(' . ');
    if ([address, ...this.#options.nodeAddresses].includes(client)) return true;
    const namespace = this.#local().find((local) => local.address === client)?.task.metadata.namespace;
    if (namespace && this.#closed.isClosed(namespace, { address, port: Number(port) })) return false;
    const allows = (direction: Direction, own: string, other: string): boolean => {
      const task = this.#local().find((local) => local.address === own)?.task;
      const policies = this.#data.policiesIn(task?.metadata.namespace ?? '');
      const isolation = task && isolationOf(task, direction, policies);
      const isIn: ConnectionAttempt['isIn'] = (group, element) => this.#data.elementsOf(group).has(element);
      const attempt = { address: other, protocol: 'TCP' as const, port: Number(port), isIn };
      return !isolation || allowedBy(isolation, attempt) !== undefined;
    };
    return allows('Egress', client, address) && allows('Ingress', address, client);
  }

  #local(): LocalTask[] {
    return this.#options.tasks().flatMap((record) => {
      const { task, cleaned } = record;
      const addresses = this.#pendingAddresses.get(record) ?? record;
      return cleaned || task.spec.offline
        ? []
        : allAddresses(addresses).map((address) => ({ address, task }));
    });
  }

  #startData(): Promise<void> {
    this.#started ??= this.#data.start();
    return this.#started;
  }

  async #resync(): Promise<void> {
    await this.#startData();
    // Load the network policies even if no task is starting. The agent also needs the policies when it
    // proxies a connection, to check that the connection is allowed (see isAllowed).
    if (!this.#data.isKnown) void this.#data.whenKnown();
    await this.#apply();
    await this.#data.copy();
  }

  /**
   * Requests a sync of the network policy rules, and resolves when that sync has finished. A sync that is
   * already running does not count. All calls that arrive while a sync is running wait for the same next
   * sync.
   */
  #apply(): Promise<void> {
    this.#next ??= this.#running
      .catch(() => {})
      .then(() => {
        this.#next = undefined;
        this.#running = this.#pass();
        return this.#running;
      });
    return this.#next;
  }

  async #pass(): Promise<void> {
    if (!this.#data.isKnown) return;
    if (this.#isInDoubt) {
      this.#isInDoubt = false;
      for (const words of this.#tables.keys()) this.#tables.set(words, undefined);
      for (const part of [this.#routing, this.#closed]) part.doubt();
    }
    await this.#closed.sync(this.#local());
    if (this.#data.isEmpty) {
      if (!this.#isCleared) await removePolicyTables();
      this.#isCleared = true;
      this.#tables.clear();
      // Without policies, a kernel that cannot filter on bridges must not keep tasks from starting.
      await this.#routing.sync(this.#options.taskRanges()).catch((err: unknown) => {
        if (!this.#hasWarned)
          this.#options.logger.warn(
            { err },
            "tasks that reach this node's tasks through a Service are masqueraded",
          );
        this.#hasWarned = true;
      });
      return;
    }
    this.#isCleared = false;
    const tasks = this.#local();
    // Skip IP families in which no task has an address.
    const families = new Set([...this.#tables.keys(), ...tasks.map(({ address }) => familySyntax(address))]);
    for (const words of families.size === 0 ? [syntaxByFamily[4]] : families)
      await this.#put(
        decideTable(
          {
            tasks,
            policiesIn: (namespace) => this.#data.policiesIn(namespace),
            elementsOf: (group) => this.#data.elementsOf(group),
          },
          words,
        ),
      );
    await this.#routing.sync(this.#options.taskRanges());
  }

  async #put(table: PolicyTable): Promise<void> {
    const { syntax } = table;
    const before = this.#tables.get(syntax);
    // Drop the cached copy of the nftables table before updating the kernel, and cache the new table only on
    // success. After a failed update, the contents of the kernel's table are unknown.
    this.#tables.set(syntax, undefined);
    const changes = before && tableChanges(before, table);
    const isPut =
      changes === '' ||
      (changes !== undefined &&
        (await tryStartCommand('nft', ['-f', '-'], { input: changes })).exitCode === 0);
    if (!isPut) await getOrCreate(this.#wholeTables, syntax, () => new LoadedRules()).load(wholeTable(table));
    this.#tables.set(syntax, table);
  }
}

/** Removes the network policy tables. Idempotent. */
export async function removePolicyTables(): Promise<void> {
  for (const family of ['ip', 'ip6'])
    await tryStartCommand('nft', ['delete', 'table', family, policyTableName]);
}
