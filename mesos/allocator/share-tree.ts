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
  /** The framework's usage in this role, including outstanding offers. */
  readonly used: ResourceAmounts;
  /** The number of offers made to the framework in this role so far. */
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
   * The children of this branch. They are sorted when `ShareTree.first()` is first called, and stay sorted
   * from then on.
   */
  branches: Branch<Leaf>[];
  byName: Map<string, Branch<Leaf>>;
  leaf: Leaf | undefined;
}

/**
 * Each role in the tree has a virtual child with this name. That child is a sibling of the subroles, and
 * holds the frameworks that subscribed to the role itself.
 */
const own = '.';

export class ShareTree<Leaf extends Contender> {
  readonly #total: ResourceAmounts;
  readonly #weightOf: (role: string) => number;
  readonly #root = newBranch<Leaf>('', 1);
  readonly #parentBranches = new Map<Leaf, Branch<Leaf>>();
  #isSorted = false;

  /** `total` is the combined capacity of all nodes. */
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
   * Adds the offered resources to the usage of a framework, which is a leaf of the fair-share tree, and to
   * the usage of its ancestors. Then moves the framework and each ancestor to the correct position among
   * their siblings, which are sorted by share.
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
   * Visits the frameworks (the leaves of the tree) in fair-share order, and returns the first one that the
   * `isTaken` predicate accepts. If the `isOpen` predicate rejects a top-level role, that role is skipped
   * together with its subroles and frameworks.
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
 * Moves an item toward the end of the list until the list is sorted again. Receiving an offer can only move
 * an item later in the fair-share order, so this function never moves an item toward the front.
 */
function moveBack<Item extends Ranked>(items: Item[], item: Item): void {
  let at = items.indexOf(item);
  for (; at + 1 < items.length && inTurn(items[at + 1]!, item) < 0; at++) items[at] = items[at + 1]!;
  items[at] = item;
}
