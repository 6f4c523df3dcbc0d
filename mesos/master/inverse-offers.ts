/**
 * Asks frameworks to leave nodes that are to be emptied, or whose maintenance is planned. Nothing hangs on what they answer,
 * which operators can read: whoever drains a node ends what is left there, within the disruption budgets.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Node } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { InverseOffer, Unavailability, Value } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import { maintenanceOf } from '../maintenance.ts';
import { originOf } from '../tasks/origin.ts';
import type { Cell } from './cell.ts';
import type { Session } from './session.ts';

export interface InverseOffersOptions {
  cell: Cell;
  clock: Clock;
  masterId: string;
  sessionOf: (framework: string) => Session | undefined;
}

/** To one framework, of one node. */
interface Asked {
  framework: string;
  node: string;
  unavailability: Unavailability;
  id: string;
  /** What it said last, and when (on the wall). */
  answer: { status: 'UNKNOWN' | 'ACCEPT' | 'DECLINE'; atMs: number };
  /** After it was answered: when it is asked again (monotonic). */
  againMs?: number;
}

type Wanted = Pick<Asked, 'framework' | 'node' | 'unavailability'>;

export class InverseOffers {
  readonly #options: InverseOffersOptions;
  /** By framework and node. */
  readonly #asked = new Map<string, Asked>();
  /** Since when each node is to be emptied, as far as this master has seen. */
  readonly #sinceMs = new Map<string, number>();
  #count = 0;

  constructor(options: InverseOffersOptions) {
    this.#options = options;
  }

  makeOffers(): void {
    const wanted = this.#wanted();
    for (const [key, { framework, id, againMs, unavailability }] of this.#asked) {
      if (isDeepStrictEqual(wanted.get(key)?.unavailability, unavailability)) continue;
      this.#asked.delete(key);
      const rescind_inverse_offer = { inverse_offer_id: { value: id } };
      if (againMs === undefined)
        this.#options.sessionOf(framework)?.send({ type: 'RESCIND_INVERSE_OFFER', rescind_inverse_offer });
    }
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, one] of wanted) {
      const asked = this.#asked.get(key);
      if (asked && (asked.againMs === undefined || asked.againMs > nowMs)) continue;
      const id = `${this.#options.masterId}-I${this.#count++}`;
      const answer = asked?.answer ?? { status: 'UNKNOWN', atMs: this.#options.clock.now() };
      this.#asked.set(key, { ...one, id, answer });
      const inverse_offers = [offerOf(one, id)];
      this.#options
        .sessionOf(one.framework)
        ?.send({ type: 'INVERSE_OFFERS', inverse_offers: { inverse_offers } });
    }
  }

  /** Nobody listens for it: who does next is asked anew. */
  leave(framework: string): void {
    for (const [key, asked] of this.#asked) if (asked.framework === framework) this.#asked.delete(key);
  }

  answer(
    { id }: Session,
    ids: readonly Value[],
    { status, seconds }: { status: 'ACCEPT' | 'DECLINE'; seconds: number },
  ): void {
    const { clock } = this.#options;
    const given = new Set(ids.map(({ value }) => value));
    for (const asked of this.#asked.values()) {
      if (asked.framework !== id || !given.has(asked.id)) continue;
      asked.againMs = clock.monotonicMs() + seconds * 1000;
      asked.answer = { status, atMs: clock.now() };
    }
  }

  /** Of the frameworks that are asked to leave the node, as operators are told them. */
  answersOn(node: string): object[] {
    return [...this.#asked.values()]
      .filter((asked) => asked.node === node)
      .map(({ framework, answer: { status, atMs } }) => ({
        status,
        framework_id: { value: framework },
        timestamp: { nanoseconds: atMs * 1e6 },
      }));
  }

  #wanted(): Map<string, Wanted> {
    const { cell, sessionOf } = this.#options;
    const wanted = new Map<string, Wanted>();
    for (const [node, unavailability] of this.#unavailable())
      for (const task of cell.tasksOn(node)) {
        const framework = originOf(task)?.framework;
        if (framework === undefined || isTerminal(task.status.phase) || !sessionOf(framework)) continue;
        wanted.set(`${framework}/${node}`, { framework, node, unavailability });
      }
    return wanted;
  }

  /** By node. What is being emptied is so now, whatever is planned. */
  #unavailable(): Map<string, Unavailability> {
    const { cell, clock } = this.#options;
    const nodes = cell.nodes.cache.list();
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

function offerOf({ framework, node, unavailability }: Wanted, id: string): InverseOffer {
  return { id: { value: id }, framework_id: { value: framework }, agent_id: { value: node }, unavailability };
}

/** Cordoned, which is also how every drain begins. */
function isToBeEmptied({ metadata, spec }: Node): boolean {
  return spec.unschedulable === true || metadata.deletionTimestamp !== undefined;
}
