/**
 * Who is next: roles and the frameworks in them, by weighted dominant shares (DRF, NSDI'11). A role is a branch; it shares
 * what it gets among the roles below it and the frameworks of its own, which count as one beside those. The order is that
 * of shares, then of how many offers each was made, then of names: so who has as much is asked in turn.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';

/** A framework in one of its roles. */
export interface Contender {
  readonly framework: string;
  readonly role: string;
  /** With what it is offered. */
  readonly used: ResourceAmounts;
  /** So many were made so far. */
  readonly offers: number;
}

interface Branch<Leaf> {
  name: string;
  weight: number;
  used: ResourceAmounts;
  offers: number;
  share: number;
  parent: Branch<Leaf> | undefined;
  /** In order from the first `first` on. */
  branches: Branch<Leaf>[];
  byName: Map<string, Branch<Leaf>>;
  leaf: Leaf | undefined;
}

/** The frameworks of a role itself, beside the roles below it. */
const own = '.';

export class ShareTree<Leaf extends Contender> {
  readonly #total: ResourceAmounts;
  readonly #weightOf: (role: string) => number;
  readonly #root = newBranch<Leaf>('', 1);
  readonly #homes = new Map<Leaf, Branch<Leaf>>();
  #isSorted = false;

  /** `total`: what all nodes have. */
  constructor(total: ResourceAmounts, weightOf: (role: string) => number = () => 1) {
    this.#total = total;
    this.#weightOf = weightOf;
  }

  /** `isAsked`: otherwise it only counts as far as it uses something. */
  add(leaf: Leaf, isAsked = true): void {
    let branch = this.#child(this.#branchOf(leaf.role), own, 1);
    if (isAsked) {
      branch = this.#child(branch, leaf.framework, 1);
      branch.leaf = leaf;
      this.#homes.set(leaf, branch);
    }
    charge(branch, leaf.used, leaf.offers);
  }

  /** What others than frameworks have of a role. */
  addUse(role: string, amounts: ResourceAmounts): void {
    charge(this.#find(role), amounts, 0);
  }

  /** By the role and those below it; the same object as long as the tree is there. */
  usedBy(role: string): ResourceAmounts {
    return this.#find(role)?.used ?? {};
  }

  /** The leaf was made an offer of so much. */
  offered(leaf: Leaf, amounts: ResourceAmounts): void {
    let branch = this.#homes.get(leaf);
    charge(branch, amounts, 1);
    for (; branch?.parent; branch = branch.parent) {
      branch.share = this.#shareOf(branch);
      moveBack(branch.parent.branches, branch);
    }
  }

  /** Shows each in turn, until one is taken. `isOpen`: whether to look into a role that is part of no other. */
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

/** All have the same fields from the start, so that walking them stays fast. */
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

/** To its place among the others, which are in order. Who gets something never comes earlier than before. */
function moveBack<Item extends Ranked>(items: Item[], item: Item): void {
  let at = items.indexOf(item);
  for (; at + 1 < items.length && inTurn(items[at + 1]!, item) < 0; at++) items[at] = items[at + 1]!;
  items[at] = item;
}
