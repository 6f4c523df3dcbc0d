/**
 * Orders Mesos roles and their frameworks by weighted Dominant Resource Fairness (DRF, NSDI'11). The roles
 * form a tree, in which each role divides its share among its children. Each subrole is one child. The role's
 * own frameworks together form one more child.
 *
 * Siblings are sorted by share, then by the number of offers received, then by name. Siblings with equal
 * shares are therefore served round-robin.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';

/** A pair of a Mesos framework and one of its roles. Such pairs compete for resource offers. */
export interface Contender {
  readonly framework: string;
  readonly role: string;
  /**
   * The resources that the Mesos framework uses under this role, including those in its outstanding offers.
   */
  readonly used: ResourceAmounts;
  /** The number of offers that the Mesos framework has received under this role so far. */
  readonly offers: number;
}

interface Branch<Leaf> {
  name: string;
  weight: number;
  used: ResourceAmounts;
  offers: number;
  share: number;
  parent: Branch<Leaf> | undefined;
  /**
   * The children of this node in the tree of Mesos roles. They are unsorted until the first call to
   * `ShareTree.first()`, and stay sorted from then on.
   */
  branches: Branch<Leaf>[];
  byName: Map<string, Branch<Leaf>>;
  leaf: Leaf | undefined;
}

/**
 * The name of a virtual child that every role has in the tree of roles. The child holds the frameworks that
 * subscribed to the role itself rather than to a subrole. For example, the frameworks of the role `eng` are
 * under `eng/.`, which is a sibling of `eng/web`.
 */
const own = '.';

export class ShareTree<Leaf extends Contender> {
  readonly #total: ResourceAmounts;
  readonly #weightOf: (role: string) => number;
  readonly #root = newBranch<Leaf>('', 1);
  readonly #parentBranches = new Map<Leaf, Branch<Leaf>>();
  #isSorted = false;

  /**
   * Creates an empty tree for ranking Mesos roles by their share of the cluster. A share is a fraction of
   * `total`, the combined capacity of all nodes, divided by the role's weight.
   */
  constructor(total: ResourceAmounts, weightOf: (role: string) => number = () => 1) {
    this.#total = total;
    this.#weightOf = weightOf;
  }

  /**
   * Adds a framework. If `isAsked` is false, the framework receives no offers, but its usage still counts
   * toward the share of its role.
   */
  add(leaf: Leaf, isAsked = true): void {
    let branch = this.#child(this.#branchOf(leaf.role), own, 1);
    if (isAsked) {
      branch = this.#child(branch, leaf.framework, 1);
      branch.leaf = leaf;
      this.#parentBranches.set(leaf, branch);
    }
    charge(branch, leaf.used, leaf.offers);
  }

  /**
   * Adds resource usage to a role's total. This method is for usage that does not come from a Mesos
   * framework, such as the usage of native Gantry jobs.
   */
  addUse(role: string, amounts: ResourceAmounts): void {
    charge(this.#find(role), amounts, 0);
  }

  /**
   * Returns the resource usage of a role and its subroles. The returned object is live: the tree keeps
   * updating it as the usage changes.
   */
  usedBy(role: string): ResourceAmounts {
    return this.#find(role)?.used ?? {};
  }

  /**
   * Counts offered resources as used by a framework and by its ancestors in the fair-share tree. `leaf`
   * identifies the framework. Siblings in the tree are sorted by share, so the framework and its ancestors
   * are then moved to their new positions.
   */
  offered(leaf: Leaf, amounts: ResourceAmounts): void {
    let branch = this.#parentBranches.get(leaf);
    charge(branch, amounts, 1);
    for (; branch?.parent; branch = branch.parent) {
      branch.share = this.#shareOf(branch);
      moveBack(branch.parent.branches, branch);
    }
  }

  /**
   * Returns the framework that should get the next offer: the first one, in fair-share order, that passes
   * both callbacks.
   * - `isOpen(role)`: whether a top-level role may receive the offer. If not, all frameworks in that role and
   *   its subroles are skipped.
   * - `isTaken(leaf)`: whether the offer can go to this framework.
   */
  first(isTaken: (leaf: Leaf) => boolean, isOpen: (role: string) => boolean = () => true): Leaf | undefined {
    if (!this.#isSorted) this.#sort(this.#root);
    this.#isSorted = true;
    for (const branch of this.#root.branches) {
      const first = isOpen(branch.name) ? firstOf(branch, isTaken) : undefined;
      if (first) return first;
    }
    return undefined;
  }

  #find(role: string): Branch<Leaf> | undefined {
    let branch: Branch<Leaf> | undefined = this.#root;
    for (const name of role.split('/')) branch = branch?.byName.get(name);
    return branch;
  }

  #branchOf(role: string): Branch<Leaf> {
    let branch = this.#root;
    let path = '';
    for (const name of role.split('/')) {
      path = path === '' ? name : `${path}/${name}`;
      branch = this.#child(branch, name, this.#weightOf(path));
    }
    return branch;
  }

  #child(parent: Branch<Leaf>, name: string, weight: number): Branch<Leaf> {
    const known = parent.byName.get(name);
    if (known) return known;
    const branch = newBranch(name, weight, parent);
    parent.byName.set(name, branch);
    parent.branches.push(branch);
    return branch;
  }

  #sort(branch: Branch<Leaf>): void {
    branch.share = this.#shareOf(branch);
    for (const below of branch.branches) this.#sort(below);
    branch.branches.sort(inTurn);
  }

  #shareOf({ used, weight }: Branch<Leaf>): number {
    let share = 0;
    for (const name in this.#total)
      if (this.#total[name]! > 0) share = Math.max(share, (used[name] ?? 0) / this.#total[name]!);
    return share / weight;
  }
}

/**
 * Creates a branch of the share tree. Every field is set, so that the JavaScript engine gives all branches
 * the same object shape. This keeps traversal of the tree fast.
 */
function newBranch<Leaf>(name: string, weight: number, parent?: Branch<Leaf>): Branch<Leaf> {
  return {
    name,
    weight,
    used: {},
    offers: 0,
    share: 0,
    parent,
    branches: [],
    byName: new Map(),
    leaf: undefined,
  };
}

function charge<Leaf>(from: Branch<Leaf> | undefined, amounts: ResourceAmounts, offers: number): void {
  for (let branch = from; branch; branch = branch.parent) {
    addAmounts(branch.used, amounts);
    branch.offers += offers;
  }
}

function firstOf<Leaf>({ leaf, branches }: Branch<Leaf>, isTaken: (leaf: Leaf) => boolean): Leaf | undefined {
  if (leaf) return isTaken(leaf) ? leaf : undefined;
  for (const branch of branches) {
    const first = firstOf(branch, isTaken);
    if (first) return first;
  }
  return undefined;
}

type Ranked = Pick<Branch<unknown>, 'share' | 'offers' | 'name'>;

function inTurn(left: Ranked, right: Ranked): number {
  return left.share - right.share || left.offers - right.offers || (left.name < right.name ? -1 : 1);
}

/**
 * Restores the list's fair-share order after `item` has received an offer. An offer can only increase the
 * item's share, so the item only ever moves toward the end of the list.
 */
function moveBack<Item extends Ranked>(items: Item[], item: Item): void {
  let at = items.indexOf(item);
  for (; at + 1 < items.length && inTurn(items[at + 1]!, item) < 0; at++) items[at] = items[at + 1]!;
  items[at] = item;
}
