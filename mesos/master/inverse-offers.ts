/**
 * Sends inverse offers, which ask frameworks to vacate nodes that are cordoned or scheduled for maintenance.
 * A framework's response serves only as information for cluster administrators. Whatever the response, a
 * drain evicts the remaining tasks, subject to disruption budgets.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Node } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { InverseOffer, Unavailability, Value } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import { maintenanceOf } from '../maintenance.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import type { Session } from './session.ts';

export interface InverseOffersOptions {
  cluster: ClusterCache;
  clock: Clock;
  masterId: string;
  sessionOf: (framework: string) => Session | undefined;
}

/** A request that a Mesos framework vacate one node. Mesos calls this an inverse offer. */
interface SentInverseOffer {
  framework: string;
  node: string;
  unavailability: Unavailability;
  id: string;
  /** The framework's latest response to the inverse offer, and the wall-clock time of that response. */
  answer: { status: 'UNKNOWN' | 'ACCEPT' | 'DECLINE'; atMs: number };
  /** The monotonic time at which to send the inverse offer again. Set once the framework has responded. */
  resendAtMs?: number;
}

type DesiredInverseOffer = Pick<SentInverseOffer, 'framework' | 'node' | 'unavailability'>;

export class InverseOffers {
  readonly #options: InverseOffersOptions;
  /** The inverse offers that were sent, keyed by `framework/node`. */
  readonly #sent = new Map<string, SentInverseOffer>();
  /**
   * For each node that is cordoned or being deleted, the time at which this Mesos master first saw it in that
   * state.
   */
  readonly #sinceMs = new Map<string, number>();
  #count = 0;

  constructor(options: InverseOffersOptions) {
    this.#options = options;
  }

  makeOffers(): void {
    const wanted = this.#wanted();
    for (const [key, { framework, id, resendAtMs, unavailability }] of this.#sent) {
      if (isDeepStrictEqual(wanted.get(key)?.unavailability, unavailability)) continue;
      this.#sent.delete(key);
      const rescind_inverse_offer = { inverse_offer_id: { value: id } };
      if (resendAtMs === undefined)
        this.#options.sessionOf(framework)?.send({ type: 'RESCIND_INVERSE_OFFER', rescind_inverse_offer });
    }
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, one] of wanted) {
      const asked = this.#sent.get(key);
      if (asked && (asked.resendAtMs === undefined || asked.resendAtMs > nowMs)) continue;
      const id = `${this.#options.masterId}-I${this.#count++}`;
      const answer = asked?.answer ?? { status: 'UNKNOWN', atMs: this.#options.clock.now() };
      this.#sent.set(key, { ...one, id, answer });
      const inverse_offers = [offerOf(one, id)];
      this.#options
        .sessionOf(one.framework)
        ?.send({ type: 'INVERSE_OFFERS', inverse_offers: { inverse_offers } });
    }
  }

  /**
   * Forgets which inverse offers (Mesos requests to give resources back) were sent to a framework that has
   * disconnected. They are then sent again when the framework reconnects.
   */
  leave(framework: string): void {
    for (const [key, asked] of this.#sent) if (asked.framework === framework) this.#sent.delete(key);
  }

  answer(
    { id }: Session,
    ids: readonly Value[],
    { status, seconds }: { status: 'ACCEPT' | 'DECLINE'; seconds: number },
  ): void {
    const { clock } = this.#options;
    const given = new Set(ids.map(({ value }) => value));
    for (const asked of this.#sent.values()) {
      if (asked.framework !== id || !given.has(asked.id)) continue;
      asked.resendAtMs = clock.monotonicMs() + seconds * 1000;
      asked.answer = { status, atMs: clock.now() };
    }
  }

  /** Returns the frameworks' responses to the inverse offers for a node, in the operator API's format. */
  responsesOn(node: string): object[] {
    return [...this.#sent.values()]
      .filter((asked) => asked.node === node)
      .map(({ framework, answer: { status, atMs } }) => ({
        status,
        framework_id: { value: framework },
        timestamp: { nanoseconds: atMs * 1e6 },
      }));
  }

  #wanted(): Map<string, DesiredInverseOffer> {
    const { cluster, sessionOf } = this.#options;
    const wanted = new Map<string, DesiredInverseOffer>();
    for (const [node, unavailability] of this.#unavailable())
      for (const task of cluster.tasksOn(node)) {
        const framework = originOf(task)?.framework;
        if (framework === undefined || isTerminal(task.status.phase) || !sessionOf(framework)) continue;
        wanted.set(`${framework}/${node}`, { framework, node, unavailability });
      }
    return wanted;
  }

  /**
   * Returns the time window in which each node will be unavailable. For a cordoned node, the window has
   * already started, regardless of the node's maintenance schedule.
   */
  #unavailable(): Map<string, Unavailability> {
    const { cluster, clock } = this.#options;
    const nodes = cluster.nodes.cache.list();
    const emptied = new Set(nodes.filter(isToBeEmptied).map(({ metadata }) => metadata.name));
    for (const node of this.#sinceMs.keys()) if (!emptied.has(node)) this.#sinceMs.delete(node);
    for (const node of emptied) if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, clock.now());
    const times = new Map<string, Unavailability>();
    for (const node of nodes) {
      const planned = maintenanceOf(node);
      if (planned) times.set(node.metadata.name, planned.unavailability);
    }
    for (const [node, sinceMs] of this.#sinceMs) times.set(node, { start: { nanoseconds: sinceMs * 1e6 } });
    return times;
  }
}

function offerOf({ framework, node, unavailability }: DesiredInverseOffer, id: string): InverseOffer {
  return { id: { value: id }, framework_id: { value: framework }, agent_id: { value: node }, unavailability };
}

/** Returns whether the node is being deleted or is cordoned, which is the first step of every drain. */
function isToBeEmptied({ metadata, spec }: Node): boolean {
  return spec.unschedulable === true || metadata.deletionTimestamp !== undefined;
}
