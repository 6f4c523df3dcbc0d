/**
 * Stores Mesos resource reservations, and creates and deletes persistent volumes. Changes to one agent are
 * serialized. If a master crashes partway through an operation, repeating the operation completes it.
 *
 * The Mesos volume operations, CREATE and DESTROY, both change the PersistentVolumeClaim first and then
 * update the Reservation object.
 */
import { PersistentVolumeClaim, Reservation } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { KeyedQueue } from '../../lib/keyed-queue.ts';
import { poll } from '../../lib/poll.ts';
import type { ClusterCache } from '../master/cluster-cache.ts';
import { claimDraft } from '../tasks/claims.ts';
import { ownerOf, reservedAs, reservedResources, withoutReservations } from './reserved-resources.ts';
import {
  isHeld,
  type StoredReservation,
  storedReservationDraft,
  storedReservationName,
  storedReservationOf,
} from './stored-reservation.ts';

export interface ReservationsOptions {
  cluster: ClusterCache;
  client: Client;
  clock: Clock;
  /** The namespace of the frameworks and their tasks. */
  namespace: string;
}

const pollMs = 50;
/**
 * How long to wait for a Reservation to be granted capacity on its node. The capacity was free just before
 * the wait began. A timeout therefore means that some other task has taken the capacity.
 */
const longestWaitMs = 5_000;
const maxTries = 10;

export class Reservations {
  readonly #options: ReservationsOptions;
  /** Runs one change at a time for each agent. */
  readonly #changes = new KeyedQueue();

  constructor(options: ReservationsOptions) {
    this.#options = options;
  }

  /**
   * Reserves or releases resources on a Mesos agent. Positive amounts in `change` are reserved, and negative
   * amounts are released. Throws ApiError Conflict if the agent lacks the capacity.
   */
  change(agent: string, change: ResourceAmounts): Promise<void> {
    return this.#changes.run(agent, () => this.#change(agent, change));
  }

  async #change(agent: string, change: ResourceAmounts): Promise<void> {
    const byRole = new Map<string, ResourceAmounts>();
    for (const [name, amount] of Object.entries(change)) {
      const reserved = reservedAs(name);
      if (!reserved || amount === 0) continue;
      await this.#changeVolume(agent, name, amount);
      const role = ownerOf(reserved);
      byRole.set(role, { ...byRole.get(role), [name]: amount });
    }
    for (const [role, part] of byRole) {
      const reservation = await this.#write({ agent, role, room: part });
      const hasGrown = Object.values(withoutReservations(part)).some((amount) => amount > 0);
      if (!reservation || !hasGrown || (await this.#waitUntilHeld(agent, reservation))) continue;
      const back = Object.fromEntries(Object.entries(part).map(([name, amount]) => [name, -amount]));
      await this.#write({ agent, role, room: back });
      for (const [name, amount] of Object.entries(back))
        if (amount < 0) await this.#changeVolume(agent, name, amount);
      throw new ApiError(
        'Conflict',
        `agent ${agent} no longer has enough free resources for the reservation of role ${role}`,
      );
    }
  }

  /**
   * Adds the resource amounts in `room` to the Reservation object of an agent and a Mesos role. Negative
   * amounts release resources. If no resources remain, deletes the Reservation and returns undefined.
   */
  async #write({ agent, role, room: change }: StoredReservation): Promise<Reservation | undefined> {
    const { client, namespace } = this.#options;
    const key = { namespace, name: storedReservationName({ agent, role }) };
    for (let tries = 1; ; tries++) {
      const before = await client.get(Reservation, key).catch(undefinedIfNotFound);
      const sum = { ...(before && storedReservationOf(before)?.room) };
      addAmounts(sum, change);
      const room = Object.fromEntries(Object.entries(sum).filter(([, amount]) => amount > 0));
      const draft = storedReservationDraft({ agent, role, room }, namespace);
      try {
        if (Object.keys(room).length === 0) {
          const { uid, resourceVersion } = before?.metadata ?? {};
          if (before) await client.delete(Reservation, key, { preconditions: { uid, resourceVersion } });
          return undefined;
        }
        if (!before) return await client.create(Reservation, draft);
        const { annotations } = draft.metadata;
        const body = {
          metadata: { resourceVersion: before.metadata.resourceVersion, annotations },
          spec: { resources: { ...removalPatch(before.spec.resources), ...draft.spec.resources } },
        };
        return await client.patch(Reservation, key, { type: 'merge', body });
      } catch (error) {
        if (!hasReason(error, 'Conflict', 'AlreadyExists', 'NotFound') || tries === maxTries) throw error;
      }
    }
  }

  /**
   * Waits until the Reservation holds its capacity on the node. The reservation controller holds the capacity
   * by creating or resizing a placeholder task. Returns false on timeout.
   */
  #waitUntilHeld(agent: string, reservation: Reservation): Promise<boolean> {
    const { cluster } = this.#options;
    return this.#pollUntil(() => {
      const seen = cluster.reservations.cache.get(
        `${reservation.metadata.namespace}/${reservation.metadata.name}`,
      );
      return seen?.metadata.uid === reservation.metadata.uid && isHeld(reservation, cluster.tasksOn(agent));
    });
  }

  async #changeVolume(agent: string, name: string, amount: number): Promise<void> {
    const { client, namespace } = this.#options;
    const [volume] = reservedAs(name)?.volume ? reservedResources({ [name]: 1 }, { isRefined: true }) : [];
    if (!volume) return;
    const draft = claimDraft(volume, { agent, namespace });
    const key = { namespace, name: draft.metadata.name ?? '' };
    if (amount < 0) return void (await client.delete(PersistentVolumeClaim, key).catch(undefinedIfNotFound));
    const isMade = await this.#pollUntil(async () => {
      const before = await client.get(PersistentVolumeClaim, key).catch(undefinedIfNotFound);
      // If the PersistentVolumeClaim already exists, use it, unless it is terminating. In that case, keep
      // polling until it is gone.
      if (before) return before.metadata.deletionTimestamp === undefined;
      await client.create(PersistentVolumeClaim, draft);
      return true;
    });
    if (!isMade)
      throw new ApiError(
        'Conflict',
        `volume ${volume.disk?.persistence?.id} is still being deleted; try again later`,
      );
  }

  async #pollUntil(holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const { clock } = this.#options;
    return (await poll(holds, { clock, intervalMs: pollMs, timeoutMs: longestWaitMs })) ?? false;
  }
}

/**
 * Builds the part of a JSON merge patch that clears a Reservation's `spec.resources`. For example, `{cpu:
 * '2'}` becomes `{cpu: null}`.
 */
function removalPatch(resources: object): Record<string, null> {
  return Object.fromEntries(Object.keys(resources).map((name) => [name, null]));
}
