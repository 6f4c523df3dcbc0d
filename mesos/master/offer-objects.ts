/**
 * Lets users see which Mesos frameworks tie up resources by not responding to offers. Each such offer is
 * published as an Offer API object (docs/design/0014).
 *
 * An offer is published when it is at least one second old and its framework has not responded to any offer
 * in the last second. The object is deleted when the offer is accepted, declined or rescinded. Most offers
 * get a response sooner, and cause no API write.
 */
import { Offer } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type ObjectMeta, ownerReference } from '../../api/meta/object-meta.ts';
import { formatAmount } from '../../api/meta/quantity.ts';
import type { Client, Draft } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { formatPortRanges } from '../port-ranges.ts';
import { withoutReservations } from '../reservations/reserved-resources.ts';
import type { OpenOffer } from './offers.ts';
import type { Session } from './session.ts';

export interface OfferObjectsOptions {
  client: Client;
  clock: Clock;
  /** Returns the outstanding offers. */
  openOffers: () => ReadonlyMap<string, OpenOffer>;
  sessionOf: (framework: string) => Session | undefined;
}

const shownAfterMs = 1000;
/**
 * The age at which an unanswered Mesos offer is always shown to users as an Offer API object. A younger offer
 * is not shown while its framework keeps responding to other offers, because that framework is busy rather
 * than stuck.
 */
const leftOutMs = 30_000;

export class OfferObjects {
  readonly #options: OfferObjectsOptions;
  /**
   * The Offer objects that exist in the API server, keyed by name. A previous Mesos master may have left some
   * behind, so the map starts from a list request. It is undefined until that request completes.
   */
  #shown: Map<string, ObjectMeta> | undefined;

  constructor(options: OfferObjectsOptions) {
    this.#options = options;
  }

  /**
   * Updates the Offer API objects, which let users see which Mesos frameworks tie up resources by not
   * responding. Creates an object for each overdue offer, and deletes the objects of offers that are no
   * longer open. Offers that get a prompt response have no object, which saves API writes.
   */
  async keep(): Promise<void> {
    const { clock, client, openOffers, sessionOf } = this.#options;
    this.#shown ??= await this.#left();
    const nowMs = clock.monotonicMs();
    const waiting = new Map([...openOffers().values()].map((offer) => [nameOf(offer), offer]));
    for (const [name, metadata] of this.#shown) if (!waiting.has(name)) await this.#remove(name, metadata);
    for (const [name, offer] of waiting) {
      const session = sessionOf(offer.offered.framework);
      if (!session || !isHeldTooLong(offer, session, nowMs) || this.#shown.has(name)) continue;
      // Check that the offer is still open. The framework may have responded to it while this loop was
      // creating the Offer objects for other offers.
      if (!openOffers().has(offer.id)) continue;
      const { metadata } = await client.create(Offer, draftOf(offer, session));
      this.#shown.set(name, metadata);
    }
  }

  async #left(): Promise<Map<string, ObjectMeta>> {
    const { items } = await this.#options.client.list(Offer);
    return new Map(items.map(({ metadata }) => [metadata.name, metadata]));
  }

  async #remove(name: string, { namespace }: ObjectMeta): Promise<void> {
    await this.#options.client.delete(Offer, { namespace, name }).catch(undefinedIfNotFound);
    this.#shown?.delete(name);
  }
}

function isHeldTooLong({ createdMs }: OpenOffer, { lastResponseMs }: Session, nowMs: number): boolean {
  return nowMs - Math.max(createdMs, lastResponseMs) >= shownAfterMs || nowMs - createdMs >= leftOutMs;
}

function draftOf(offer: OpenOffer, { framework }: Session): Draft<Offer> {
  const { node, role, amounts, ports } = offer.offered;
  const resources = Object.entries(withoutReservations(amounts)).map(([name, amount]) => [
    name,
    formatAmount(name, amount),
  ]);
  return {
    metadata: {
      name: nameOf(offer),
      namespace: framework.metadata.namespace,
      ownerReferences: [ownerReference(framework)],
    },
    spec: {
      framework: framework.metadata.name,
      node,
      role,
      resources: Object.fromEntries(resources),
      ...(ports.length > 0 ? { ports: formatPortRanges(ports) } : {}),
    },
  };
}

function nameOf({ id }: OpenOffer): string {
  return id.toLowerCase();
}
