/**
 * Defragments etcd, and recovers it from a NOSPACE alarm. etcd's quota limits the size of the database file.
 * Compaction frees pages inside that file, but only defragmentation shrinks it.
 *
 * Invariant: etcd members are defragmented one at a time, and only while all are healthy. The reason is that
 * a member does not respond during its defragmentation. API servers coordinate through a lock in the store.
 * They skip the lock during a NOSPACE alarm, because etcd then rejects all writes and is effectively
 * unavailable anyway.
 */

import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { ApiError, undefinedIf } from '../../meta/api-error.ts';
import { freeBytesIn } from '../../store/etcd-disk.ts';
import type { EtcdEndpoints } from '../../store/etcd-endpoints.ts';
import { type MemberStatus, type ProbedMember, probeMembers } from '../../store/etcd-members.ts';
import type { Store } from '../../store/store.ts';
import { registryPrefix } from '../objects/keys.ts';

export interface MaintenanceOptions {
  store: Store;
  etcd: EtcdEndpoints;
  /** The data directory of the etcd member on this machine. Defragmentation writes a copy of the database there. */
  dataDirectory: string;
  clock: Clock;
  logger: Logger;
  /**
   * An etcd member is defragmented when the unused space in its database file is at least this many bytes and
   * at least half of the file. Defaults to 64 MiB.
   */
  minUnusedBytes?: number;
}

export const defragmentLockKey = `${registryPrefix}defragmenting`;
const intervalMs = 60_000;
const defragmentSeconds = 300;

/** Returns the next member to defragment, if any. The leader comes last, because pausing it stalls every request. */
export function decideDefragment(
  members: readonly ProbedMember[],
  minUnusedBytes: number,
): MemberStatus | undefined {
  if (!members.every(({ status }) => status?.hasLeader)) return undefined;
  // Consider only voting members, because etcd learners do not serve maintenance calls.
  return votersOf(members).find(
    ({ sizeBytes, usedBytes }) => sizeBytes - usedBytes >= Math.max(usedBytes, minUnusedBytes),
  );
}

/** Returns the voting members that respond, with the leader last. */
function votersOf(members: readonly ProbedMember[]): MemberStatus[] {
  return members
    .flatMap(({ status, isLearner }) => (status && !isLearner ? [status] : []))
    .sort((left, right) => Number(left.isLeader) - Number(right.isLeader));
}

export class EtcdMaintenance {
  readonly #options: MaintenanceOptions;
  readonly #loop: Loop;
  /**
   * The store revision at which this server last tried to clear an etcd NOSPACE alarm. If the revision has
   * not changed since, nothing was deleted, so another attempt would free no space.
   */
  #shrunkAtRevision = 0;

  constructor(options: MaintenanceOptions) {
    const { clock, logger } = options;
    this.#options = options;
    const backoff = { baseMs: 10_000, maxMs: intervalMs };
    const step = (): Promise<void> => this.check();
    this.#loop = new Loop({ name: 'etcd-maintenance', step, intervalMs, backoff, clock, logger });
  }

  start(): this {
    this.#loop.start();
    return this;
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Runs one maintenance pass: recovers from a NOSPACE alarm, or defragments one member if needed. */
  async check(): Promise<void> {
    const { etcd } = this.#options;
    const { alarms } = await etcd.read((client, options) =>
      client.maintenance.alarm({ action: 'Get' }, options),
    );
    const full = alarms.filter(({ alarm }) => alarm === 'Nospace').map(({ memberID }) => memberID);
    if (full.length > 0) await this.#recover(full);
    else if (await this.#next()) await this.#defragmentNext();
  }

  async #next(): Promise<MemberStatus | undefined> {
    const { etcd, minUnusedBytes = 64 << 20 } = this.#options;
    return decideDefragment(await probeMembers(etcd), minUnusedBytes);
  }

  /**
   * Takes the defragmentation lock and defragments one member. After a failure the lock is left to expire,
   * because the member may still be busy.
   */
  async #defragmentNext(): Promise<void> {
    const { store } = this.#options;
    const leaseId = await store.grantLease(defragmentSeconds + 30);
    const { succeeded } = await store.transact({
      compares: [{ key: defragmentLockKey, modRevision: 0 }],
      operations: [{ type: 'put', key: defragmentLockKey, value: Buffer.from('{}'), leaseId }],
    });
    // Choose the member again under the lock, because the previous lock holder may already have defragmented it.
    const member = succeeded ? await this.#next() : undefined;
    if (member) await this.#defragment(member);
    await store.revokeLease(leaseId);
  }

  /**
   * Compacts and defragments etcd, then clears the NOSPACE alarm. etcd does not report its quota, so this
   * method cannot check whether enough space was freed. If the data still exceeds the quota, etcd raises the
   * alarm again on the next write.
   */
  async #recover(memberIds: readonly string[]): Promise<void> {
    const { etcd, store, logger } = this.#options;
    const { revision } = await store.status();
    if (revision === this.#shrunkAtRevision) return;
    // Compact first, because defragmentation reclaims only the space that compaction has already freed.
    await this.#compactFully();
    for (const member of votersOf(await probeMembers(etcd))) await this.#defragment(member);
    for (const memberID of memberIds)
      await etcd.write((client, options) =>
        client.maintenance.alarm({ action: 'Deactivate', alarm: 'Nospace', memberID }, options),
      );
    this.#shrunkAtRevision = revision;
    logger.warn(
      { revision },
      'etcd reached its storage quota; compacted and defragmented it, and cleared the NOSPACE alarm',
    );
  }

  async #compactFully(): Promise<void> {
    const { etcd } = this.#options;
    const { header } = await etcd.read((client, options) =>
      client.kv.range({ key: Buffer.from('health'), count_only: true }, options),
    );
    await etcd
      .write((client, options) =>
        client.kv.compact({ revision: header.revision, physical: true }, { ...options, ...this.#deadline() }),
      )
      .catch(undefinedIf('Expired'));
  }

  async #defragment({ endpoint, sizeBytes, usedBytes }: MemberStatus): Promise<void> {
    const { etcd, dataDirectory, logger } = this.#options;
    // Defragmentation needs free space on the member's disk, but only this machine's disk can be checked. All
    // etcd members hold the same data, so the free space here is a reasonable estimate for the other members.
    if (freeBytesIn(dataDirectory) < usedBytes)
      throw new ApiError(
        'InsufficientStorage',
        `disk full: defragmenting etcd needs ${Math.ceil(usedBytes / 2 ** 20)} MiB free in ${dataDirectory}`,
      );
    await etcd.at(endpoint, (member) =>
      member.write((client, options) => client.maintenance.defragment({ ...options, ...this.#deadline() })),
    );
    logger.info({ endpoint, sizeBytes, usedBytes }, 'defragmented an etcd member');
  }

  #deadline(): { deadline: number } {
    return { deadline: this.#options.clock.now() + defragmentSeconds * 1000 };
  }
}
