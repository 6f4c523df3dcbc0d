/**
 * Runs one allocation cycle, which offers free resources to Mesos frameworks. The cycle visits the nodes in
 * random order. Each node's remaining resources are offered to the next eligible framework in fair-share
 * order (see share-tree.ts). Offers go first to roles that use less than their guaranteed quota. The
 * resources that are left are then offered to all roles.
 */
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { mapValues } from '../../lib/maps.ts';
import { type Random, shuffled } from '../../lib/random.ts';
import {
  isRoleOrSubrole,
  ownerOf,
  reservedAs,
  reservedFor,
  withoutReservations,
} from '../reservations/reserved-resources.ts';
import type { FrameworkView, NodeView, Unwanted } from './cluster-view.ts';
import { type DeclineFilters, firstRank } from './decline-filters.ts';
import type { DemandChanges } from './demand-changes.ts';
import type { OfferThrottle } from './offer-throttle.ts';
import { covers, type OfferedResources, offeredResources, type RolePolicy } from './offered-resources.ts';
import { isBelowGuarantee, offerable, queueOf, withinLimit } from './role-policy.ts';
import { type Contender, ShareTree } from './share-tree.ts';

export interface AllocationView {
  nodes: ReadonlyMap<string, NodeView>;
  frameworks: ReadonlyMap<string, FrameworkView>;
  queues: ReadonlyMap<string, RolePolicy>;
  refusals: DeclineFilters;
  throttle: OfferThrottle;
  random: Random;
  nowMs: number;
  demandChanges: DemandChanges;
  /** The cluster's region. If undefined, nodes in all regions are treated alike. */
  region: string | undefined;
}

interface Candidate extends Contender {
  view: FrameworkView;
  refusals: ReturnType<DeclineFilters['of']>;
  takesGpus: boolean;
  takesRemote: boolean;
  /** The maximum number of outstanding offers for this framework. */
  most: number;
}

interface Choice {
  seat: Candidate;
  amounts: ResourceAmounts;
}

/**
 * The input for choosing which Mesos framework (an external scheduler) is offered a node's free resources
 * next. `amounts` holds those free resources.
 *
 * `isGuaranteed` is true during the first pass over the nodes, which serves quota guarantees. That pass
 * considers a framework only if its role (the group that its usage is charged to) uses less than its
 * guaranteed quota.
 */
interface OfferQuery {
  amounts: ResourceAmounts;
  isGuaranteed: boolean;
}

/**
 * Creates the offers for one allocation cycle, and records each offer as outstanding on its node and its
 * framework.
 */
export function allocate(view: AllocationView): OfferedResources[] {
  return new Allocation(view).run();
}

class Allocation {
  readonly #view: AllocationView;
  readonly #tree: ShareTree<Candidate>;
  /** Resource usage by queue, including outstanding offers. */
  readonly #used = new Map<string, ResourceAmounts>();
  /** The queues that use less than their guaranteed quota. */
  readonly #short = new Set<string>();
  readonly #offers: OfferedResources[] = [];

  constructor(view: AllocationView) {
    this.#view = view;
    const total: ResourceAmounts = {};
    for (const { capacity } of view.nodes.values())
      for (const name of offeredResources) total[name] = (total[name] ?? 0) + (capacity.total[name] ?? 0);
    this.#tree = new ShareTree(total, (role) => view.queues.get(role)?.weight ?? 1);
    this.#addCandidates();
  }

  run(): OfferedResources[] {
    const { nodes, queues, random } = this.#view;
    const inOrder = shuffled([...nodes], random);
    for (const name of queues.keys()) if (this.#isShort(name)) this.#short.add(name);
    for (const [name, node] of inOrder) if (this.#short.size > 0) this.#offerNode(name, node, true);
    for (const [name, node] of inOrder) this.#offerNode(name, node, false);
    for (const [name, node] of inOrder) if (node.capacity.hasReserved) this.#offerReserved(name, node);
    return this.#offers;
  }

  #addCandidates(): void {
    const { frameworks, queues } = this.#view;
    const known = new Map<string, ResourceAmounts>();
    for (const [framework, view] of frameworks) {
      for (const role of new Set([...view.roles, ...view.used.keys()])) {
        this.#addCandidate(framework, view, role);
        const sum = known.get(queueOf(role)) ?? {};
        addAmounts(sum, view.used.get(role) ?? {});
        known.set(queueOf(role), sum);
      }
    }
    for (const { name, used = {} } of queues.values()) {
      this.#tree.addUse(name, subtractAmounts(used, known.get(name)));
      this.#used.set(name, this.#tree.usedBy(name));
    }
    this.#view.demandChanges.setLimits(this.#limits());
  }

  #limits(): Map<string, Map<string, number>> {
    const limits = new Map<string, Map<string, number>>();
    for (const { name, limit } of this.#view.queues.values()) {
      const used = this.#used.get(name) ?? {};
      const left = Object.entries(limit).map(
        ([resource, most]) => [resource, most - (used[resource] ?? 0)] as const,
      );
      limits.set(name, new Map(left));
    }
    return limits;
  }

  #addCandidate(framework: string, view: FrameworkView, role: string): void {
    const { refusals, throttle } = this.#view;
    // Do not build this object with spread syntax. The object is read for every node, and objects built with
    // spread syntax are slow to read.
    const seat = {
      framework,
      role,
      view,
      used: view.usedIn(role),
      offers: view.made.get(role) ?? 0,
      refusals: refusals.of(framework, role),
      takesGpus: view.capabilities.has('GPU_RESOURCES'),
      takesRemote: view.capabilities.has('REGION_AWARE'),
      most: throttle.most(framework),
    };
    this.#tree.add(seat, view.roles.has(role) && !view.suppressed.has(role));
  }

  /** Returns whether the role's queue uses less than its guaranteed quota. */
  #isShort(role: string): boolean {
    const queue = this.#view.queues.get(role);
    return queue !== undefined && isBelowGuarantee(queue, this.#used.get(role)!);
  }

  /** Offers the node's resources until none are left or no framework wants the rest. */
  #offerNode(name: string, node: NodeView, isGuaranteed: boolean): void {
    const left = node.left();
    for (let room = offerable(left); room; room = offerable(left)) {
      const amounts = node.intern(room);
      if (this.#unwantedOf(node, amounts)?.demandSequence === this.#view.demandChanges.count) return;
      const choice = this.#next(name, node, { amounts, isGuaranteed });
      if (!choice) return;
      if (node.capacity.hasReserved)
        choice.amounts = { ...choice.amounts, ...reservedFor(choice.seat.role, left) };
      this.#offer(name, node, choice);
      addAmounts(left, choice.amounts, -1);
    }
  }

  /**
   * The last step of an allocation cycle. Offers the node's reserved resources that the earlier steps did not
   * put into any offer. They go to a framework in the Mesos role that they are reserved for, or in one of its
   * subroles. As in any offer, the node's free unreserved resources are included.
   */
  #offerReserved(name: string, node: NodeView): void {
    const left = node.left();
    const owners = new Set(
      Object.keys(left).flatMap((one) => (left[one]! > 0 ? [reservedAs(one) ?? []].flat().map(ownerOf) : [])),
    );
    for (const owner of owners) {
      const choice = this.#ownerNext(name, node, { owner, left });
      if (!choice) continue;
      this.#offer(name, node, choice);
      addAmounts(left, choice.amounts, -1);
    }
  }

  #ownerNext(
    name: string,
    node: NodeView,
    { owner, left }: { owner: string; left: ResourceAmounts },
  ): Choice | undefined {
    const { queues, refusals } = this.#view;
    const hasGpus = (node.capacity.total[gpuMilli] ?? 0) > 0;
    let choice: Choice | undefined;
    const isTaken = (seat: Candidate): boolean => {
      if (!isRoleOrSubrole(owner, seat.role) || seat.view.offers.size >= seat.most) return false;
      const queue = queues.get(queueOf(seat.role));
      const all = hasGpus && !seat.takesGpus ? undefined : offerable(left);
      const free = all && queue ? withinLimit(all, queue, this.#used.get(queue.name)!) : all;
      const reserved = reservedFor(seat.role, left);
      const amounts = { ...free, ...reserved };
      if (Object.keys(reserved).length === 0) return false;
      if (refusals.untilMs(seat.refusals, name, amounts) > 0) return false;
      choice = { seat, amounts };
      return true;
    };
    this.#tree.first(isTaken, (role) => role === queueOf(owner));
    return choice;
  }

  /**
   * Returns the cached finding that no framework wanted these resources on this node, or undefined if there
   * is no such finding or it has expired. The finding saves work: the caller needs to check only the
   * frameworks whose demand may have grown since then.
   */
  #unwantedOf({ unwanted }: NodeView, amounts: ResourceAmounts): Unwanted | undefined {
    const holds = unwanted && unwanted.untilMs > this.#view.nowMs && covers(unwanted.amounts, amounts);
    return holds ? unwanted : undefined;
  }

  #next(name: string, node: NodeView, { amounts, isGuaranteed }: OfferQuery): Choice | undefined {
    const { queues, refusals, demandChanges, region = node.capacity.region } = this.#view;
    const hasGpus = (node.capacity.total[gpuMilli] ?? 0) > 0;
    const isRemote = node.capacity.region !== undefined && node.capacity.region !== region;
    let choice: Choice | undefined;
    let choiceTurn = Number.POSITIVE_INFINITY;
    const unwanted = this.#unwantedOf(node, amounts);
    let untilMs = unwanted?.untilMs ?? Number.POSITIVE_INFINITY;
    let most: ResourceAmounts | undefined;
    let queueSequence = 0;
    const isTaken = (seat: Candidate): boolean => {
      if (unwanted && Math.max(seat.view.demandSequence, queueSequence) <= unwanted.demandSequence)
        return false;
      if ((hasGpus && !seat.takesGpus) || (isRemote && !seat.takesRemote)) return false;
      const refusedMs = seat.view.offers.size < seat.most ? refusals.untilMs(seat.refusals, name, most!) : 1;
      untilMs = Math.min(untilMs, refusedMs);
      if (refusedMs > 0) return false;
      const turn = refusals.rank(seat.refusals, name, most!);
      if (turn < choiceTurn) [choice, choiceTurn] = [{ seat, amounts: most! }, turn];
      return turn === firstRank;
    };
    this.#tree.first(isTaken, (role) => {
      if (isGuaranteed && !this.#short.has(role)) return false;
      const queue = queues.get(role);
      queueSequence = demandChanges.of(role);
      most = queue ? withinLimit(amounts, queue, this.#used.get(role)!) : amounts;
      return most !== undefined;
    });
    if (!choice && !isGuaranteed) node.unwanted = { amounts, untilMs, demandSequence: demandChanges.count };
    // Roles that are below their guaranteed quota get the first pick of each node. Do not give that first
    // pick to a framework that keeps declining the node. Its role would stay below quota and get the same
    // resources in every cycle, so other roles would never be offered them.
    return isGuaranteed && choiceTurn !== firstRank ? undefined : choice;
  }

  #offer(name: string, node: NodeView, { seat, amounts }: Choice): void {
    const { framework, role, view } = seat;
    // A node's free ports all go into one offer, so that no port is offered twice.
    const areTaken = node.offers.size > 0 && [...node.offers].some((other) => other.ports.length > 0);
    const ports = areTaken ? [] : node.capacity.ports;
    const offer = { framework, role, node: name, amounts, ports };
    node.offers.add(offer);
    view.offers.add(offer);
    view.made.set(role, (view.made.get(role) ?? 0) + 1);
    this.#tree.offered(seat, node.capacity.hasReserved ? withoutReservations(amounts) : amounts);
    const queue = queueOf(role);
    if (this.#short.has(queue) && !this.#isShort(queue)) this.#short.delete(queue);
    this.#offers.push(offer);
  }
}

/** Subtracts `part` from `all` for each resource, with a minimum of zero. */
function subtractAmounts(all: ResourceAmounts, part: ResourceAmounts = {}): ResourceAmounts {
  return mapValues(all, (amount, name) => Math.max(0, amount - (part[name] ?? 0)));
}
