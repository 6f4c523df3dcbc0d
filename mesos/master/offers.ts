/**
 * Tracks outstanding Mesos resource offers and their IDs. Passes the cluster state to the allocator, which
 * decides what to offer, and sends the offers to the frameworks' schedulers. Offers are not persisted: after
 * a failover, the new master makes new ones (docs/design/0014).
 */

import { regionLabel } from '../../api/kinds/nodes/node-labels.ts';
import type { Node, Queue, Reservation, Task } from '../../api/kinds/resources.ts';
import { QueueTree } from '../../api/kinds/scheduling/queue-tree.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import type { Change } from '../../client/informer.ts';
import type { Offer } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type { Random } from '../../lib/random.ts';
import { Allocator } from '../allocator/allocator.ts';
import type { OfferedNode, OfferedResources } from '../allocator/offered-resources.ts';
import { maintenanceAnnotation } from '../maintenance.ts';
import { isOffered, nodeResourcesOf } from '../node-resources.ts';
import { storedReservationOf } from '../reservations/stored-reservation.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { FrameworkUsage } from './framework-usage.ts';
import { offerMessage } from './offer-message.ts';
import type { Session } from './session.ts';

export interface OffersOptions {
  cluster: ClusterCache;
  clock: Clock;
  random: Random;
  /** The prefix of every offer ID, which makes IDs unique across masters. */
  masterId: string;
  region?: string;
  sessionOf: (framework: string) => Session | undefined;
}

export interface OpenOffer {
  id: string;
  offered: OfferedResources;
  /** The offer's creation time on the monotonic clock. */
  createdMs: number;
}

export class Offers {
  readonly #options: OffersOptions;
  readonly #allocator: Allocator;
  readonly #open = new Map<string, OpenOffer>();
  readonly #ids = new Map<OfferedResources, string>();
  #count = 0;
  /** The nodes whose resources may have changed since they were last reported to the allocator. */
  readonly #changedNodes = new Set<string>();
  readonly #use = new FrameworkUsage();
  #hasNewQueues = true;

  constructor(options: OffersOptions) {
    this.#options = options;
    this.#allocator = new Allocator(options);
    for (const { metadata } of options.cluster.nodes.cache.list()) this.#changedNodes.add(metadata.name);
  }

  nodeChanged(change: Change<Node>): void {
    const { name } = change.object.metadata;
    this.#changedNodes.add(name);
    const planned = ({ metadata }: Node): string | undefined => metadata.annotations?.[maintenanceAnnotation];
    // The maintenance window changed, so the node's existing offers and decline filters no longer apply.
    if (change.type === 'updated' && planned(change.old) !== planned(change.object))
      this.#allocator.removeNode(name);
  }

  taskChanged(change: Change<Task>): void {
    const { nodeName } = change.object.spec;
    if (nodeName !== undefined) this.#changedNodes.add(nodeName);
    this.#use.taskChanged(change);
  }

  reservationChanged(reservation: Reservation): void {
    const agent = storedReservationOf(reservation)?.agent;
    if (agent !== undefined) this.#changedNodes.add(agent);
  }

  queuesChanged(): void {
    this.#hasNewQueues = true;
  }

  /** Adds a Mesos framework to the resource allocator, or updates its roles and capabilities there. */
  join({ id, framework }: Session, suppressedRoles: readonly string[]): void {
    const { roles, capabilities } = framework.spec;
    this.#allocator.setFramework(id, { roles, capabilities, suppressedRoles });
    this.#syncUsage(id);
  }

  /** Removes a framework whose scheduler has disconnected. */
  leave(framework: string): void {
    this.#allocator.removeFramework(framework);
  }

  /** Rescinds offers that are no longer valid, then offers the free resources. */
  makeOffers(): void {
    this.#syncAllocator();
    for (const offered of this.#allocator.takeRescinded()) this.#rescind(offered);
    const byFramework = new Map<string, Offer[]>();
    for (const offered of this.#allocator.allocate()) {
      const offer = this.#offer(offered);
      if (!offer) continue;
      addToGroup(byFramework, offered.framework, offer);
    }
    for (const [framework, offers] of byFramework)
      this.#options.sessionOf(framework)?.send({ type: 'OFFERS', offers: { offers } });
  }

  /**
   * Removes an offer from the outstanding offers, because its framework has responded to it. Returns the
   * offered resources, or undefined if the framework has no outstanding offer with this ID.
   */
  take(id: string, framework: string): OfferedResources | undefined {
    const offered = this.#open.get(id)?.offered;
    if (offered?.framework !== framework) return undefined;
    this.#close(id, offered);
    const session = this.#options.sessionOf(framework);
    if (session) session.lastResponseMs = this.#options.clock.monotonicMs();
    return offered;
  }

  /** The outstanding offers, by ID. */
  get open(): ReadonlyMap<string, OpenOffer> {
    return this.#open;
  }

  /** Returns the unused part of an offer to the allocator. */
  giveBack(offered: OfferedResources, refuseSeconds: number): void {
    this.#syncAllocator();
    this.#allocator.giveBack(offered, { refuseSeconds });
  }

  revive(framework: string, roles: readonly string[] | undefined): void {
    this.#allocator.revive(framework, roles);
  }

  suppress(framework: string, roles: readonly string[] | undefined): void {
    this.#allocator.suppress(framework, roles);
  }

  #offer(offered: OfferedResources): Offer | undefined {
    const { cluster, masterId, sessionOf } = this.#options;
    const [node, session] = [cluster.nodes.cache.get(offered.node), sessionOf(offered.framework)];
    if (!node || !session) return undefined;
    const id = `${masterId}-O${this.#count++}`;
    this.#open.set(id, { id, offered, createdMs: this.#options.clock.monotonicMs() });
    this.#ids.set(offered, id);
    const executors = cluster.tasksOn(offered.node).flatMap((task) => {
      const { framework, executor = '' } = originOf(task) ?? {};
      return task.spec.executorOf && framework === offered.framework && !isTerminal(task.status.phase)
        ? [executor]
        : [];
    });
    return offerMessage({ id, offered, node, framework: session.framework, executors });
  }

  #close(id: string, offered: OfferedResources): void {
    this.#open.delete(id);
    this.#ids.delete(offered);
  }

  #rescind(offered: OfferedResources): void {
    const id = this.#ids.get(offered);
    // If the offer is no longer in the table of open offers, the framework has already accepted or declined
    // it. There is then no need to send a RESCIND event.
    if (id === undefined) return;
    this.#close(id, offered);
    this.#options
      .sessionOf(offered.framework)
      ?.send({ type: 'RESCIND', rescind: { offer_id: { value: id } } });
  }

  #syncAllocator(): void {
    const { cluster } = this.#options;
    for (const name of this.#changedNodes) {
      const node = cluster.nodes.cache.get(name);
      if (node && isOffered(node)) this.#allocator.setNode(name, offeredNode(node, cluster));
      else this.#allocator.removeNode(name);
    }
    this.#changedNodes.clear();
    for (const id of this.#use.takeChanged()) this.#syncUsage(id);
    if (this.#hasNewQueues) this.#syncQueues();
  }

  #syncQueues(): void {
    const tree = new QueueTree(this.#options.cluster.queues.cache.list());
    this.#allocator.setQueues(
      tree.queues.map((queue) => ({
        name: queue.metadata.name,
        weight: queue.spec.weight,
        guaranteed: resourceAmounts(queue.spec.guaranteed),
        limit: offerLimit(tree, queue),
        used: resourceAmounts(queue.status.used),
      })),
    );
    this.#hasNewQueues = false;
  }

  #syncUsage(framework: string): void {
    for (const [role, used] of this.#use.of(framework)) this.#allocator.setUsed(framework, role, used);
  }
}

/** Returns the most that a queue's own jobs and frameworks may use, given the queues above and below it. */
function offerLimit(tree: QueueTree, queue: Queue): ResourceAmounts {
  if (queue.metadata.deletionTimestamp !== undefined) return resourceAmounts(queue.spec.limit);
  return tree.problemOf(queue) ? { pods: 0 } : tree.limitLeftFor(queue);
}

function offeredNode(node: Node, cluster: ClusterCache): OfferedNode {
  const { name, labels } = node.metadata;
  const region = labels?.[regionLabel];
  return {
    ...nodeResourcesOf(node, cluster.tasksOn(name), cluster.unusedReservedOn(name)),
    ...(region === undefined ? {} : { region }),
  };
}
