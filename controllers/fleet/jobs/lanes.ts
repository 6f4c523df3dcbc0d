/** Limits the workers that one member cluster can occupy, so that a member that hangs does not delay the others. */
import type { Source } from '../../../client/controller.ts';

const workersPerMember = 8;
/** Enough workers for a controller to continue while 31 members hang. */
export const laneWorkers = 32 * workersPerMember;

export class MemberLanes {
  readonly #lanes = new Map<string, { active: number; deferred: Set<string> }>();
  #enqueue: (key: string) => void = () => {};

  readonly source: Source = (_informers, _caches, enqueue) => {
    this.#enqueue = enqueue;
  };

  /** Runs `work` if the member has a free worker. Otherwise, `key` is enqueued again later. */
  async run<T>(member: string, key: string, work: () => Promise<T>): Promise<T | undefined> {
    const lane = this.#lanes.get(member) ?? { active: 0, deferred: new Set<string>() };
    this.#lanes.set(member, lane);
    if (lane.active >= workersPerMember) return void lane.deferred.add(key);
    lane.active++;
    try {
      return await work();
    } finally {
      lane.active--;
      // Enqueue one deferred key for the freed worker. If no worker remains active, enqueue all of them,
      // because a single key might no longer need this member and would leave the others waiting.
      for (const next of lane.deferred) {
        lane.deferred.delete(next);
        this.#enqueue(next);
        if (lane.active > 0) break;
      }
    }
  }
}
