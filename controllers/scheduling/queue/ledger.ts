/**
 * Tracks each queue's resource usage, and how much capacity is left.
 *
 * The ledger is a tree of accounts. Its root stands for all queues, and its leaves for the jobs of one queue. A
 * queue with children has two accounts: one for its whole subtree, and below that a leaf for its own jobs.
 *
 * The capacity that all queues share is the sum of the top-level guarantees, or the amount already admitted if
 * that is larger. For example, if jobs use 100 CPUs and the guarantees are lowered to a total of 80, the shared
 * capacity is still 100. Lowering or adding a guarantee therefore preempts nothing by itself. Tasks are
 * preempted only when another queue needs its guaranteed capacity.
 *
 * If no queue has a guarantee for a resource, only the queues' limits constrain that resource.
 */
import { coveringGuarantee } from '../../../api/kinds/scheduling/queue-tree.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';

export interface QueueTerms {
  name: string;
  /** The name of another queue in the same ledger. Parents must not form a cycle. */
  parent?: string | undefined;
  guaranteed: ResourceAmounts;
  limit: ResourceAmounts;
  weight: number;
  /** The average amounts that the queue's own jobs, and its whole subtree, have borrowed lately. */
  past?: { own: ResourceAmounts; subtree: ResourceAmounts } | undefined;
  /** The half-life of the averages in `past`. */
  halfLifeSeconds?: number | undefined;
  /** When the queue last admitted a task of its own jobs. */
  lastAdmissionMs?: number | undefined;
}

export class Account {
  readonly children: Account[] = [];
  /** This account, its parent, and so on up to the root. */
  readonly path: readonly Account[];
  readonly used: ResourceAmounts = {};
  readonly weight: number;
  readonly past: ResourceAmounts;
  limit: ResourceAmounts;
  /** Has an entry for every resource that any queue is guaranteed. */
  guaranteed: ResourceAmounts = {};
  /** For each resource, the capacity for which this account and its siblings compete. */
  capacity: ResourceAmounts = {};
  /** For a leaf, the queue whose jobs it counts. */
  queue: QueueTerms | undefined;

  constructor(
    parent: Account | undefined,
    {
      limit = {},
      weight = 1,
      past = {},
    }: { limit?: ResourceAmounts; weight?: number; past?: ResourceAmounts },
  ) {
    this.path = [this, ...(parent?.path ?? [])];
    this.limit = limit;
    this.weight = weight;
    this.past = past;
    parent?.children.push(this);
  }

  /** Returns how many more tasks with these requests fit within the account's limit. */
  headroom(requests: ResourceAmounts): number {
    return fitting(requests, this.limit, this.used);
  }

  /** Returns how many more tasks fit within the guarantee. Infinite if they request no guaranteed resource. */
  headroomInGuarantee(requests: ResourceAmounts): number {
    return fitting(requests, this.guaranteed, this.used);
  }

  isOverLimit(): boolean {
    return Object.entries(this.limit).some(([name, most]) => (this.used[name] ?? 0) > most);
  }

  /** Returns the usage beyond the guarantee, of the resources for which the account competes. */
  borrowed(): ResourceAmounts {
    const borrowed: ResourceAmounts = {};
    for (const name in this.capacity) borrowed[name] = Math.max(0, this.excessOf(name));
    return borrowed;
  }

  /** Returns whether the account's children are guaranteed more than the account itself. */
  isOvercommitted(resource: string): boolean {
    const sum = this.children.reduce((all, { guaranteed }) => all + (guaranteed[resource] ?? 0), 0);
    return sum > (this.guaranteed[resource] ?? 0);
  }

  /** Returns the usage minus the guarantee, which is negative if a part of the guarantee is unused. */
  excessOf(resource: string): number {
    return (this.used[resource] ?? 0) - (this.guaranteed[resource] ?? 0);
  }

  /**
   * Returns how much the account uses beyond its guarantee, as a weighted dominant share (Dominant Resource
   * Fairness, NSDI'11). For each resource, the excess usage plus `past` is taken as a fraction of the capacity.
   * The result is the largest fraction divided by the weight.
   */
  borrowedShare(past?: ResourceAmounts): number {
    let share = 0;
    for (const name in this.capacity) {
      const all = this.capacity[name]!;
      if (all > 0) share = Math.max(share, (Math.max(0, this.excessOf(name)) + (past?.[name] ?? 0)) / all);
    }
    return share / this.weight;
  }
}

export class Ledger {
  /** The account of all queues. Its limit is the capacity that they share. */
  readonly root = new Account(undefined, {});
  /** The subtree accounts of the queues that have children, ordered so that descendants come first. */
  readonly parents: Account[] = [];
  readonly #leaves = new Map<string, Account>();

  /**
   * Creates the ledger, which tracks each queue's resource usage while the controller decides which tasks to
   * admit. `had` is the total usage of all jobs before those decisions.
   */
  constructor(queues: readonly QueueTerms[], had: ResourceAmounts = {}) {
    const shared = this.#addChildren(
      this.root,
      undefined,
      Map.groupBy(queues, ({ parent }) => parent),
    );
    for (const [name, all] of Object.entries(shared)) shared[name] = Math.max(all, had[name] ?? 0);
    this.root.limit = shared;
    setCapacities(this.root, Object.fromEntries(Object.keys(shared).map((name) => [name, 0])));
  }

  /** Adds the accounts of the children of the queue `name`, and returns the sum of their guarantees. */
  #addChildren(
    parent: Account,
    name: string | undefined,
    children: ReadonlyMap<string | undefined, QueueTerms[]>,
  ): ResourceAmounts {
    const sum: ResourceAmounts = {};
    for (const queue of children.get(name) ?? []) {
      const isParent = children.has(queue.name);
      const { limit, weight, past } = queue;
      const account = new Account(parent, {
        limit,
        weight,
        past: past?.[isParent ? 'subtree' : 'own'] ?? {},
      });
      const below = this.#addChildren(account, queue.name, children);
      account.guaranteed = coveringGuarantee(queue, below);
      addAmounts(sum, account.guaranteed);
      const leaf = isParent ? new Account(account, { past: past?.own ?? {} }) : account;
      leaf.queue = queue;
      this.#leaves.set(queue.name, leaf);
      if (!isParent) continue;
      for (const [resource, all] of Object.entries(account.guaranteed))
        leaf.guaranteed[resource] = Math.max(0, all - (below[resource] ?? 0));
      this.parents.push(account);
    }
    return sum;
  }

  /** Returns the account of a queue's own jobs. The queue must have been passed to the constructor. */
  accountOf({ name }: Pick<QueueTerms, 'name'>): Account {
    return this.#leaves.get(name)!;
  }

  usedBy(queue: Pick<QueueTerms, 'name'>): ResourceAmounts {
    return this.accountOf(queue).used;
  }

  /** Adds `count` tasks with the given requests to the queue's usage. A negative count subtracts them. */
  charge(queue: Pick<QueueTerms, 'name'>, requests: ResourceAmounts, count: number): void {
    for (const { used } of this.accountOf(queue).path) addAmounts(used, requests, count);
  }

  /**
   * Returns how many more tasks with these requests the queue can admit. They must fit within the limits of the
   * queue and its ancestors, and within the capacity that all queues share. Accounts above `top` are ignored.
   */
  headroom(queue: Pick<QueueTerms, 'name'>, requests: ResourceAmounts, top = this.root): number {
    let count = Number.POSITIVE_INFINITY;
    for (const account of this.accountOf(queue).path) {
      count = Math.min(count, account.headroom(requests));
      if (account === top) break;
    }
    return count;
  }

  /** Returns the names of the resources that are insufficient for `count` more tasks with these requests. */
  shortOf(queue: QueueTerms, requests: ResourceAmounts, count: number): string[] {
    return Object.keys(requests).filter(
      (name) => this.headroom(queue, { [name]: requests[name] ?? 0 }) < count,
    );
  }
}

/** Sets `capacity` for the accounts below `parent`. `none` supplies a guarantee of 0 for each missing resource. */
function setCapacities(parent: Account, none: ResourceAmounts): void {
  const capacity = { ...parent.capacity };
  for (const [name, most] of Object.entries(parent.limit))
    capacity[name] = Math.min(capacity[name] ?? most, most);
  for (const child of parent.children) {
    child.capacity = capacity;
    child.guaranteed = { ...none, ...child.guaranteed };
    if (!child.queue) setCapacities(child, none);
  }
}

/**
 * Returns how many more tasks with these requests fit, given the current usage `used` and the limit `most`.
 * Resources that `most` does not list are unlimited.
 */
function fitting(requests: ResourceAmounts, most: ResourceAmounts, used: ResourceAmounts): number {
  let count = Number.POSITIVE_INFINITY;
  for (const name in most) {
    const amount = requests[name];
    if (amount) count = Math.min(count, Math.floor((most[name]! - (used[name] ?? 0)) / amount));
  }
  return Math.max(0, count);
}
