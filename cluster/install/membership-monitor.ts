/**
 * Lets the supervisor check its etcd membership every few seconds at little cost. The monitor keeps one connection
 * open, and calls `checkMembership`, which opens two more, only if that connection fails or shows a change.
 */
import { isDeepStrictEqual } from 'node:util';
import type { EtcdEndpoints } from '../../api/store/etcd-endpoints.ts';
import { membersOf } from '../../api/store/etcd-members.ts';
import { localEndpoint } from '../etcd/store-member.ts';
import { type OnMachine, openEtcd } from './etcd-access.ts';
import { readMachine } from './machine-home.ts';
import { checkMembership, readSavedMembers } from './saved-members.ts';

export class MembershipMonitor {
  readonly #context: OnMachine;
  #etcd: EtcdEndpoints | undefined;

  constructor(context: OnMachine) {
    this.#context = context;
  }

  /** Saves the member list if it changed. Returns whether this machine's member was removed from etcd. */
  async check(): Promise<boolean> {
    if (await this.#isUnchanged().catch(() => false)) return false;
    // Close the connection, so that the next one reads the certificates again. They may have been renewed.
    this.close();
    return checkMembership(this.#context);
  }

  close(): void {
    this.#etcd?.close();
    this.#etcd = undefined;
  }

  /** Whether this machine's member has a leader, and lists exactly the saved members. */
  async #isUnchanged(): Promise<boolean> {
    const { home } = this.#context;
    const member = (await readMachine(home))?.server?.member;
    const saved = member && !member.isRemoved && (await readSavedMembers(home));
    if (!saved) return false;
    const etcd = (this.#etcd ??= await openEtcd(this.#context, [localEndpoint]));
    // A sole member is its own leader, and no other can have removed it.
    if (saved.peers.length > 0) {
      const { header, leader } = await etcd.read((client, options) => client.maintenance.status(options));
      if (leader === '0' || header.member_id !== saved.own.id) return false;
    }
    return isDeepStrictEqual(new Set(await membersOf(etcd)), new Set([saved.own, ...saved.peers]));
  }
}
