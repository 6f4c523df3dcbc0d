/**
 * Tracks each node's outstanding resource offers (as in Mesos) and its running tasks, and copies them into
 * the scheduler's cluster state. A node's allocatable resources are the sum of its offers and its tasks'
 * requests.
 *
 * A node without offers is retained while it runs tasks, because those tasks affect the constraints of other
 * tasks. It is also retained for a while after its last offer.
 *
 * Invariant: after `settle` has been called, a node without offers has no capacity for new tasks.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import type { Offer } from '../../client/framework/offer.ts';
import type { ClusterState } from '../cluster-state.ts';
import type { NodeFacts } from '../core/snapshot/node-facts.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';

/**
 * The name of a synthetic resource that represents a number of ports. A task asks for a number of ports, and
 * a Mesos-style resource offer lists ranges of free ports. Counting both as a resource lets the scheduler
 * check for enough ports in the same way as for enough CPU.
 */
export const portCount = 'ports';

type NodeLabels = Readonly<Record<string, string>>;

/** An offer with its resources parsed into numeric amounts. */
export interface ParsedOffer {
  offer: Offer;
  amounts: ResourceAmounts;
}

export interface OfferedNode {
  readonly name: string;
  labels: NodeLabels;
  readonly offers: Map<string, ParsedOffer & { sinceMs: number }>;
  /** The tasks running on the node, by task ID. */
  readonly running: Map<string, SchedulingTask>;
  /** The time of the node's last offer. Undefined if it was never offered or the offer was withdrawn. */
  offeredMs: number | undefined;
  /** If the node has been chosen for removal in a scale-down, no task is placed on it until this time. */
  leavingMs: number;
  /** The node's attributes, as they were last written to the scheduler's cluster state. */
  shown?: NodeFacts;
}

export class OfferedNodes {
  readonly #state: ClusterState;
  /** How long the scheduler remembers a node that has no offers and no tasks. */
  readonly #rememberMs: number;
  readonly #nodes = new Map<string, OfferedNode>();
  readonly #nodeOfOffer = new Map<string, string>();
  readonly #nodeOfTask = new Map<string, string>();
  readonly #changed = new Set<OfferedNode>();

  constructor(state: ClusterState, rememberMs: number) {
    this.#state = state;
    this.#rememberMs = rememberMs;
  }

  all(): Iterable<OfferedNode> {
    return this.#nodes.values();
  }

  get(name: string): OfferedNode {
    let node = this.#nodes.get(name);
    if (!node) {
      node = { name, labels: {}, offers: new Map(), running: new Map(), offeredMs: undefined, leavingMs: 0 };
      this.#nodes.set(name, node);
    }
    return node;
  }

  nodeOfTask(id: string): string | undefined {
    return this.#nodeOfTask.get(id);
  }

  add({ offer, amounts }: ParsedOffer, nowMs: number): void {
    this.withdraw(offer.id);
    const node = this.get(offer.node);
    node.labels = { [hostnameLabel]: node.name, ...offer.labels };
    node.offers.set(offer.id, { offer, amounts, sinceMs: nowMs });
    node.offeredMs = nowMs;
    this.#nodeOfOffer.set(offer.id, node.name);
    this.#changed.add(node);
  }

  /** Removes an offer and returns it, or returns undefined if it is not outstanding. */
  withdraw(id: string): Offer | undefined {
    const node = this.#nodes.get(this.#nodeOfOffer.get(id) ?? '');
    const held = node?.offers.get(id);
    if (!node || !held) return undefined;
    node.offers.delete(id);
    this.#nodeOfOffer.delete(id);
    this.#changed.add(node);
    return held.offer;
  }

  /** Removes all outstanding resource offers for the node, and returns them. */
  takeOffers({ offers }: OfferedNode): Offer[] {
    return [...offers.keys()].flatMap((id) => this.withdraw(id) ?? []);
  }

  /** Records a task as running on the node. The caller must already have added it to the cluster state. */
  setRunning(task: SchedulingTask, name: string): void {
    const node = this.get(name);
    node.running.set(task.uid, task);
    this.#nodeOfTask.set(task.uid, name);
    this.#changed.add(node);
  }

  setEnded(id: string): void {
    const node = this.#nodes.get(this.#nodeOfTask.get(id) ?? '');
    if (!node) return;
    node.running.delete(id);
    this.#nodeOfTask.delete(id);
    this.#state.forget(id);
    this.#changed.add(node);
  }

  /**
   * Stops placing tasks on a node that autoscaling has chosen to remove. The caller has until `leavingMs` to
   * remove the node. If the node still exists after that time, it can receive tasks again.
   *
   * Returns the node's unused resource offers, so that they can be declined.
   */
  markForRemoval(name: string, nowMs: number, leavingMs: number): Offer[] {
    const node = this.get(name);
    node.leavingMs = leavingMs;
    node.offeredMs = nowMs;
    return this.takeOffers(node);
  }

  /** Updates the scheduler's cluster state with every node that has changed. */
  settle(nowMs: number): void {
    for (const node of this.#changed) {
      const isEmpty = node.offers.size + node.running.size === 0;
      const isOld = nowMs - (node.offeredMs ?? Number.NEGATIVE_INFINITY) >= this.#rememberMs;
      // Take the node off the list of nodes to update, unless it is waiting for one of two timeouts. No event
      // reports these timeouts, so the node must stay on the list to be checked again:
      // - A node that was chosen for scale-down becomes usable again if it is not removed in time.
      // - A node without resource offers or tasks is forgotten some time after its last offer.
      if (node.leavingMs <= nowMs && (!isEmpty || isOld)) this.#changed.delete(node);
      if (!isEmpty || !isOld) {
        this.#show(node, nowMs);
        continue;
      }
      this.#nodes.delete(node.name);
      this.#changed.delete(node);
      this.#state.removeNode(node.name);
    }
  }

  #show(node: OfferedNode, nowMs: number): void {
    const facts = factsOf(node, nowMs);
    const { shown } = node;
    const isShown =
      shown?.unschedulable === facts.unschedulable &&
      areEqual(shown.allocatable, facts.allocatable) &&
      areEqual(shown.labels, facts.labels);
    if (isShown) return;
    node.shown = facts;
    this.#state.setNode(facts);
  }
}

/**
 * Compares two records shallowly. This function must be fast. Most resource offers do not change between
 * scheduling calls, so a call spends most of its time comparing offers.
 */
function areEqual(
  left: Readonly<Record<string, unknown>>,
  right: Readonly<Record<string, unknown>>,
): boolean {
  let count = 0;
  for (const name in left) {
    if (left[name] !== right[name]) return false;
    count++;
  }
  for (const _name in right) count--;
  return count === 0;
}

function factsOf({ name, labels, offers, running, leavingMs }: OfferedNode, nowMs: number): NodeFacts {
  const allocatable: ResourceAmounts = {};
  for (const { amounts } of offers.values()) addAmounts(allocatable, amounts);
  for (const { requests } of running.values()) addAmounts(allocatable, requests);
  const isClosed = offers.size === 0 || leavingMs > nowMs;
  return { ...factsOfMachine(name, labels, allocatable), unschedulable: isClosed };
}

export function factsOfMachine(name: string, labels: NodeLabels, allocatable: ResourceAmounts): NodeFacts {
  const nothing = { devices: [], images: noImages, taints: [], provisionsVolumes: false };
  return { name, labels, allocatable, ready: true, unschedulable: false, ...nothing };
}

const noImages: NodeFacts['images'] = new Map();

/** Parses an offer's resources. Throws ApiError BadRequest for an invalid quantity. */
export function parseOffer(offer: Offer): ParsedOffer {
  const { resources, ports = [] } = offer;
  const count = ports.reduce((sum, { begin, end }) => sum + end - begin + 1, 0);
  const amounts = { pods: Number.POSITIVE_INFINITY, ...resourceAmounts(resources), [portCount]: count };
  return { offer, amounts };
}
