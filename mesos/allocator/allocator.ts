/**
 * Decides which resources are offered to which framework. The caller reports changes to nodes, frameworks and
 * queues, and each call to `allocate` distributes the free resources. Performs no I/O; the clock and the
 * random source are injected.
 *
 * Invariant: a node's outstanding offers never exceed its free resources, and no resource is in two offers at
 * once.
 */

import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import { getOrCreate, mapValues } from '../../lib/maps.ts';
import type { Random } from '../../lib/random.ts';
import { allocate } from './allocation.ts';
import { FrameworkView, NodeView } from './cluster-view.ts';
import { DeclineFilters } from './decline-filters.ts';
import { DemandChanges } from './demand-changes.ts';
import { OfferThrottle } from './offer-throttle.ts';
import {
  covers,
  type FrameworkOfferOptions,
  type OfferedNode,
  type OfferedResources,
  type RolePolicy,
} from './offered-resources.ts';

export interface AllocatorOptions {
  clock: Pick<Clock, 'monotonicMs'>;
  random: Random;
  /**
   * The cluster's region. Nodes in other regions are offered only to REGION_AWARE frameworks. If unset,
   * regions are ignored.
   */
  region?: string;
  /** The time after which an unanswered offer is rescinded. Defaults to 60 s. */
  offerTimeoutMs?: number;
}

/**
 * How long a framework is throttled after it lets an offer expire, as a multiple of the offer timeout. The
 * default timeout of 60 s gives 10 minutes. For example, a framework that held 8 offers when one expired may
 * hold at most 4 at a time during that period.
 */
const timeoutsRemembered = 10;

export class Allocator {
  readonly #options: AllocatorOptions;
  readonly #timeoutMs: number;
  readonly #nodes = new Map<string, NodeView>();
  readonly #frameworks = new Map<string, FrameworkView>();
  #queues = new Map<string, RolePolicy>();
  /** The outstanding offers in creation order, each with its creation time. */
  readonly #offers = new Map<OfferedResources, number>();
  readonly #refusals: DeclineFilters;
  readonly #throttle: OfferThrottle;
  readonly #demandChanges = new DemandChanges();
  #rescinded: OfferedResources[] = [];

  constructor(options: AllocatorOptions) {
    this.#options = options;
    this.#timeoutMs = options.offerTimeoutMs ?? 60_000;
    this.#refusals = new DeclineFilters(options.clock);
    this.#throttle = new OfferThrottle(options.clock, this.#timeoutMs * timeoutsRemembered);
  }

  /** Adds or updates a node. Rescinds offers that no longer fit in its free resources. */
  setNode(name: string, room: OfferedNode): void {
    const node = this.#nodes.get(name) ?? new NodeView(room);
    node.change(room);
    this.#nodes.set(name, node);
    for (const offer of node.offersThatDoNotFit()) this.#rescind(offer);
  }

  /** Removes a node that was deleted or can no longer be offered, and rescinds its offers. */
  removeNode(name: string): void {
    for (const offer of this.#nodes.get(name)?.offers ?? []) this.#rescind(offer);
    if (this.#nodes.delete(name)) this.#refusals.forgetNode(name);
  }

  /** Adds or updates a framework. Rescinds its offers for roles that it no longer has. */
  setFramework(id: string, terms: FrameworkOfferOptions): void {
    const view = getOrCreate(this.#frameworks, id, () => new FrameworkView());
    view.change(terms);
    view.demandSequence = this.#demandChanges.add();
    for (const offer of view.offers) if (!view.roles.has(offer.role)) this.#rescind(offer);
  }

  /**
   * Removes a framework that was deleted or has disconnected. If it reconnects, the caller must report its
   * usage again with `setUsed`.
   */
  removeFramework(id: string): void {
    for (const offer of this.#frameworks.get(id)?.offers ?? []) this.#rescind(offer);
    this.#frameworks.delete(id);
    this.#refusals.forget(id);
  }

  /** Replaces the allocator's set of queues. */
  setQueues(queues: readonly RolePolicy[]): void {
    this.#queues = new Map(queues.map((queue) => [queue.name, queue]));
  }

  /** Sets the total resources that a framework's tasks use in one of its roles. */
  setUsed(framework: string, role: string, amounts: ResourceAmounts): void {
    this.#frameworks.get(framework)?.used.set(role, amounts);
  }

  /**
   * Creates offers for all available resources. The resources count as offered until their offer is rescinded
   * or is returned with `giveBack`.
   */
  allocate(): OfferedResources[] {
    const now = this.#options.clock.monotonicMs();
    const offers = allocate({
      nodes: this.#nodes,
      frameworks: this.#frameworks,
      queues: this.#queues,
      refusals: this.#refusals,
      throttle: this.#throttle,
      demandChanges: this.#demandChanges,
      random: this.#options.random,
      region: this.#options.region,
      nowMs: now,
    });
    for (const offer of offers) this.#offers.set(offer, now);
    this.#refusals.endCycle();
    return offers;
  }

  /**
   * Releases an offer after the framework has accepted or declined it. Other frameworks can be offered the
   * unused resources immediately. The same framework can be offered them again after `refuseSeconds`.
   *
   * If the framework launched tasks with the offer, call `setNode` with the node's new free resources before
   * calling this method. That is how the allocator learns which part of the offer was used.
   */
  giveBack(offer: OfferedResources, { refuseSeconds = 0 }: { refuseSeconds?: number } = {}): void {
    this.#forget(offer);
    const free = this.#nodes.get(offer.node)?.capacity.free;
    if (!free || !this.#frameworks.has(offer.framework)) return;
    const isWhole = covers(free, offer.amounts);
    const left = isWhole ? offer.amounts : smallerAmounts(offer.amounts, free);
    // A framework may launch tasks with only part of an offer. In that case, treat the unused part as
    // declined only if the framework set `refuseSeconds`.
    if (refuseSeconds > 0 || isWhole) this.#refusals.add(offer, left, refuseSeconds);
    if (!isWhole) this.#refusals.endRound(offer.node);
  }

  /**
   * Returns the offers that have been rescinded since the last call. The allocator releases their resources
   * itself, so the caller does not need to call `giveBack`.
   */
  takeRescinded(): OfferedResources[] {
    this.#endUnanswered();
    const taken = this.#rescinded;
    this.#rescinded = [];
    return taken;
  }

  /**
   * Resumes offers to a framework and clears its decline filters. If no roles are given, this applies to all
   * of the framework's roles.
   */
  revive(framework: string, roles?: readonly string[]): void {
    const view = this.#frameworks.get(framework);
    if (view) view.demandSequence = this.#demandChanges.add();
    for (const role of roles ?? view?.roles ?? []) {
      view?.suppressed.delete(role);
      this.#refusals.forget(framework, role);
    }
  }

  /**
   * Stops new offers to a framework until `revive` is called. Outstanding offers stay valid. If no roles are
   * given, this applies to all of the framework's roles.
   */
  suppress(framework: string, roles?: readonly string[]): void {
    const view = this.#frameworks.get(framework);
    for (const role of roles ?? view?.roles ?? []) view?.suppressed.add(role);
  }

  /**
   * Rescinds offers that have timed out and records them as declined, so that other frameworks receive the
   * resources.
   */
  #endUnanswered(): void {
    const since = this.#options.clock.monotonicMs() - this.#timeoutMs;
    const late: OfferedResources[] = [];
    for (const [offer, madeMs] of this.#offers) {
      if (madeMs > since) break;
      late.push(offer);
    }
    for (const framework of new Set(late.map((offer) => offer.framework)))
      this.#throttle.lose(framework, this.#frameworks.get(framework)?.offers.size ?? 0);
    for (const offer of late) {
      this.#rescind(offer);
      this.#refusals.addUnanswered(offer, offer.amounts);
    }
  }

  #rescind(offer: OfferedResources): void {
    this.#forget(offer);
    this.#rescinded.push(offer);
  }

  #forget(offer: OfferedResources): void {
    this.#offers.delete(offer);
    this.#nodes.get(offer.node)?.offers.delete(offer);
    this.#frameworks.get(offer.framework)?.offers.delete(offer);
  }
}

/** Returns the smaller of the two amounts for each resource in `amounts`. */
function smallerAmounts(amounts: ResourceAmounts, others: ResourceAmounts): ResourceAmounts {
  return mapValues(amounts, (amount, name) => Math.min(amount, others[name] ?? 0));
}
