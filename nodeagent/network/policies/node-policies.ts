/**
 * Keeps the kernel's rules in step with the network policies and the tasks of the node. They stay when the agent ends, and while what
 * holds is not known.
 *
 * Invariant: a task's containers start after the rules for its address are in place.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Direction, isolationOf } from '../../../api/kinds/networking/policies/isolation.ts';
import { type Attempt, allowedBy } from '../../../api/kinds/networking/policies/judge.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Clock, sleep, systemClock } from '../../../lib/clock.ts';
import { Loop } from '../../../lib/loop.ts';
import { runCommand, tryCommand } from '../../command.ts';
import { tryStartCommand } from '../../start-command.ts';
import { type Addresses, allAddresses, type FamilyWords, familyWords, wordsOf } from '../ip-family.ts';
import { taskBridge } from '../service-table.ts';
import { decideTable, type LocalTask, type PolicyTable } from './decide-table.ts';
import { PolicyData, type PolicyDataOptions } from './policy-data.ts';
import { bridgeTable, policyTableName, tableChanges, wholeTable } from './table-text.ts';

interface Addressed extends Partial<Addresses> {
  task: Task;
  cleaned?: boolean;
}

export interface NodePoliciesOptions extends Omit<PolicyDataOptions, 'clock'> {
  /** Of this node; those with an address of their own count. */
  tasks: () => readonly Addressed[];
  nodeAddresses: readonly string[];
  /** Where these addresses are from: a range for each family. */
  taskRanges: () => readonly string[];
  clock?: Clock;
}

/** Changes are put through at once; this often the kernel is asked anyway, in case somebody flushed its rules. */
const intervalMs = 60_000;
/** So long the start of a task waits to hear of the policies, before it is tried again later. */
const patienceMs = 5_000;

export class NodePolicies {
  readonly #options: NodePoliciesOptions;
  readonly #clock: Clock;
  readonly #data: PolicyData;
  readonly #loop: Loop;
  /** Addresses that tasks are to have when their rules are there. */
  readonly #coming = new WeakMap<Addressed, Addresses>();
  #started: Promise<void> | undefined;
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  /** What the kernel has from this agent, for each family; absent: to be made as a whole. */
  readonly #tables = new Map<FamilyWords, PolicyTable>();
  /** There are no policies, and no tables for them. */
  #isCleared = false;
  #bridge = '';

  constructor(options: NodePoliciesOptions) {
    const { clock = systemClock, logger } = options;
    this.#options = options;
    this.#clock = clock;
    this.#data = new PolicyData({ ...options, clock });
    this.#loop = new Loop({
      name: 'network-policies',
      step: () => this.#look(),
      intervalMs,
      clock,
      logger,
    });
  }

  /** After the tasks of an agent before this one are known: what it has put in would be taken out else. */
  start(): void {
    this.#data.onChange(() => this.#loop.wake());
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    await this.#started;
    await Promise.all([this.#data.stop(), this.#running.catch(() => {})]);
  }

  /** A task has other labels. */
  wake(): void {
    this.#loop.wake();
  }

  /**
   * Gives the task these addresses once the rules for them are in place. Where it has them already, there are some. Throws ApiError
   * ServiceUnavailable when nobody can say what holds.
   */
  async protect(record: Addressed, addresses: Addresses): Promise<void> {
    await this.#startData();
    if (!this.#data.isKnown) {
      if (isDeepStrictEqual(allAddresses(record), allAddresses(addresses))) return;
      await Promise.race([this.#data.whenKnown(), sleep(this.#clock, patienceMs)]);
      if (!this.#data.isKnown)
        throw new ApiError(
          'ServiceUnavailable',
          'the node has not heard yet which network policies there are',
        );
    }
    this.#coming.set(record, addresses);
    await this.#apply();
    Object.assign(record, addresses);
    this.#coming.delete(record);
  }

  /**
   * For connections that the agent makes in the name of a client, which the kernel's rules take for its own: what they say of the tasks
   * of this node. `target` is `10.64.0.5 . 8080`.
   */
  isAllowed(client: string, target: string): boolean {
    if (!this.#data.isKnown) return false;
    const [address = '', port] = target.split(' . ');
    if ([address, ...this.#options.nodeAddresses].includes(client)) return true;
    const allows = (direction: Direction, own: string, other: string): boolean => {
      const task = this.#local().find((local) => local.address === own)?.task;
      const policies = this.#data.policiesIn(task?.metadata.namespace ?? '');
      const isolation = task && isolationOf(task, direction, policies);
      const isIn: Attempt['isIn'] = (group, element) => this.#data.elementsOf(group).has(element);
      const attempt = { address: other, protocol: 'TCP' as const, port: Number(port), isIn };
      return !isolation || allowedBy(isolation, attempt) !== undefined;
    };
    return allows('Egress', client, address) && allows('Ingress', address, client);
  }

  #local(): LocalTask[] {
    return this.#options.tasks().flatMap((record) => {
      const { task, cleaned } = record;
      const addresses = this.#coming.get(record) ?? record;
      return cleaned || task.spec.offline
        ? []
        : allAddresses(addresses).map((address) => ({ address, task }));
    });
  }

  #startData(): Promise<void> {
    this.#started ??= this.#data.start();
    return this.#started;
  }

  async #look(): Promise<void> {
    await this.#startData();
    // Also where no task is new: connections that the agent makes itself wait for it (isAllowed).
    if (!this.#data.isKnown) void this.#data.whenKnown();
    for (const words of [...this.#tables.keys()]) if (!(await hasTable(words))) this.#tables.delete(words);
    await this.#apply();
    await this.#data.copy();
  }

  /** A pass that begins from now on: who comes while one is under way waits for the next, as do all others who come. */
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
    if (this.#data.isEmpty) {
      if (!this.#isCleared) await removePolicyTables();
      this.#isCleared = true;
      this.#tables.clear();
      this.#bridge = '';
      return;
    }
    this.#isCleared = false;
    const tasks = this.#local();
    // Of a family that no task has addresses of, nothing is to be said.
    const families = new Set([...this.#tables.keys(), ...tasks.map(({ address }) => familyWords(address))]);
    for (const words of families.size === 0 ? [wordsOf[4]] : families)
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
    await this.#leadOverBridge();
  }

  async #put(table: PolicyTable): Promise<void> {
    const { words } = table;
    const before = this.#tables.get(words);
    // Until it is known that the kernel has it, nobody knows what it has.
    this.#tables.delete(words);
    const changes = before && tableChanges(before, table);
    const isPut =
      changes === '' ||
      (changes !== undefined &&
        (await tryStartCommand('nft', ['-f', '-'], { input: changes })).exitCode === 0);
    if (!isPut) await runCommand('nft', ['-f', '-'], { input: wholeTable(table) });
    this.#tables.set(words, table);
  }

  async #leadOverBridge(): Promise<void> {
    const taskRanges = this.#options.taskRanges();
    const mac = await macOf(taskBridge);
    if (taskRanges.length === 0 || mac === undefined) return;
    const text = bridgeTable({ mac, taskRanges });
    if (text === this.#bridge) return;
    await runCommand('nft', ['-f', '-'], { input: text });
    this.#bridge = text;
  }
}

async function hasTable({ nft }: FamilyWords): Promise<boolean> {
  const { exitCode } = await tryCommand('nft', ['list', 'chain', nft, policyTableName, 'forward']);
  return exitCode === 0;
}

/** Undefined before the first task has a network of its own. */
async function macOf(link: string): Promise<string | undefined> {
  const { stdout } = await tryCommand('ip', ['-json', 'link', 'show', link]);
  try {
    return (JSON.parse(stdout) as { address?: string }[])[0]?.address;
  } catch {
    return undefined;
  }
}

/** Repeatable. */
export async function removePolicyTables(): Promise<void> {
  for (const family of ['ip', 'ip6', 'bridge'])
    await tryCommand('nft', ['delete', 'table', family, policyTableName]);
}
