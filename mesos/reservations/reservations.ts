/**
 * Writes down what is reserved, and makes and removes volumes. One change of an agent at a time; what a master that died has
 * left half done, the same operation brings to its end.
 *
 *   CREATE:  the claim, then the note that it is there       DESTROY: the claim goes, then the note
 */
import { PersistentVolumeClaim, Reservation } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import type { Cell } from '../master/cell.ts';
import { claimDraft } from '../tasks/claims.ts';
import { isHeld, type KeptRoom, keptDraft, keptIn, keptName } from './kept-room.ts';
import { ownerOf, plainRoom, reservedAs, reservedResources } from './reserved-room.ts';

export interface ReservationsOptions {
  cell: Cell;
  client: Client;
  clock: Clock;
  /** Where frameworks, and so their tasks, are. */
  namespace: string;
}

const pollMs = 50;
/** The room was free a moment ago: if it takes longer, somebody else has it. */
const longestWaitMs = 5_000;
const maxTries = 10;

export class Reservations {
  readonly #options: ReservationsOptions;
  /** By agent: the last change under way. */
  readonly #changes = new Map<string, Promise<void>>();

  constructor(options: ReservationsOptions) {
    this.#options = options;
  }

  /** `change`: what there is more, and less, of reserved room. Throws ApiError Conflict when there is no room for it. */
  async change(agent: string, change: ResourceAmounts): Promise<void> {
    const before = this.#changes.get(agent) ?? Promise.resolve();
    const own = before.catch(() => {}).then(() => this.#change(agent, change));
    this.#changes.set(agent, own);
    try {
      await own;
    } finally {
      if (this.#changes.get(agent) === own) this.#changes.delete(agent);
    }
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
      const hasGrown = Object.values(plainRoom(part)).some((amount) => amount > 0);
      if (!reservation || !hasGrown || (await this.#isHeldSoon(agent, reservation))) continue;
      const back = Object.fromEntries(Object.entries(part).map(([name, amount]) => [name, -amount]));
      await this.#write({ agent, role, room: back });
      for (const [name, amount] of Object.entries(back))
        if (amount < 0) await this.#changeVolume(agent, name, amount);
      throw new ApiError('Conflict', `agent ${agent} has no room for what role ${role} reserves any more`);
    }
  }

  /** Adds `room` to what is kept. Undefined: nothing is left of it. */
  async #write({ agent, role, room: change }: KeptRoom): Promise<Reservation | undefined> {
    const { client, namespace } = this.#options;
    const key = { namespace, name: keptName({ agent, role }) };
    for (let tries = 1; ; tries++) {
      const before = await client.get(Reservation, key).catch(undefinedIfNotFound);
      const sum = { ...(before && keptIn(before)?.room) };
      addAmounts(sum, change);
      const room = Object.fromEntries(Object.entries(sum).filter(([, amount]) => amount > 0));
      const draft = keptDraft({ agent, role, room }, namespace);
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
          spec: { resources: { ...gone(before.spec.resources), ...draft.spec.resources } },
        };
        return await client.patch(Reservation, key, { type: 'merge', body });
      } catch (error) {
        if (!hasReason(error, 'Conflict', 'AlreadyExists', 'NotFound') || tries === maxTries) throw error;
      }
    }
  }

  /** Its unit is made, or grows, by the controller of reservations. */
  #isHeldSoon(agent: string, reservation: Reservation): Promise<boolean> {
    const { cell } = this.#options;
    return this.#soon(() => {
      const seen = cell.reservations.cache.get(
        `${reservation.metadata.namespace}/${reservation.metadata.name}`,
      );
      return seen?.metadata.uid === reservation.metadata.uid && isHeld(reservation, cell.tasksOn(agent));
    });
  }

  async #changeVolume(agent: string, name: string, amount: number): Promise<void> {
    const { client, namespace } = this.#options;
    const [volume] = reservedAs(name)?.volume ? reservedResources({ [name]: 1 }, { isRefined: true }) : [];
    if (!volume) return;
    const draft = claimDraft(volume, { agent, namespace });
    const key = { namespace, name: draft.metadata.name ?? '' };
    if (amount < 0) return void (await client.delete(PersistentVolumeClaim, key).catch(undefinedIfNotFound));
    const isMade = await this.#soon(async () => {
      const before = await client.get(PersistentVolumeClaim, key).catch(undefinedIfNotFound);
      // The one before it, of the same id, may still be in removal.
      if (before) return before.metadata.deletionTimestamp === undefined;
      await client.create(PersistentVolumeClaim, draft);
      return true;
    });
    if (!isMade)
      throw new ApiError('Conflict', `volume ${volume.disk?.persistence?.id} is still being removed`);
  }

  async #soon(holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + longestWaitMs;
    while (!(await holds())) {
      if (clock.monotonicMs() >= untilMs) return false;
      await sleep(clock, pollMs);
    }
    return true;
  }
}

/** For a merge: each name, with nothing. */
function gone(resources: object): Record<string, null> {
  return Object.fromEntries(Object.keys(resources).map((name) => [name, null]));
}
