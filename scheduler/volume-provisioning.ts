/**
 * Delays the bind of a task whose claims need an external provisioner or a data source. Like kube-scheduler, it writes the
 * chosen node to each claim, and waits until the claim is bound. The task keeps its capacity on the node
 * meanwhile. A gang waits as a whole.
 *
 *   placed ──▶ selected-node on the claims ──▶ claims bound ──▶ PlanCommitter
 *
 * Invariant: the node is recorded on the claim, so a scheduler that takes over chooses the same node.
 */

import { PersistentVolumeClaim, type Task } from '../api/kinds/resources.ts';
import { accessModeOf, isSingleNode } from '../api/kinds/storage/volume-access.ts';
import { selectedNodeAnnotation, selectedNodeOf } from '../api/kinds/storage/volume-names.ts';
import { ApiError } from '../api/meta/api-error.ts';
import { splitKey } from '../api/meta/object-meta.ts';
import type { Client } from '../client/client.ts';
import type { ObjectReader } from '../client/object-cache.ts';
import type { Clock } from '../lib/clock.ts';
import { poll } from '../lib/poll.ts';
import type { Displacement, Placed } from './batch.ts';
import type { ClaimTable } from './core/snapshot/claim-table.ts';

export interface VolumeProvisioningOptions {
  client: Pick<Client, 'patch'>;
  clock: Clock;
  claims: Pick<ClaimTable, 'claim' | 'isProvisionedExternally'>;
  tasks: Pick<ObjectReader<Task>, 'get'>;
  /** Called when a task starts to wait for the volumes of these claims. */
  onWaiting(placed: Placed, claims: readonly string[]): void;
  onReady(placed: readonly Placed[]): void;
  onFailed(placed: Placed, error: Error): void;
}

/** After this long, a waiting task gives up its capacity and is scheduled again, as in kube-scheduler. */
const timeoutMs = 600_000;
const checkMs = 250;

export class VolumeProvisioning {
  readonly #options: VolumeProvisioningOptions;
  readonly #stopped = new AbortController();
  readonly #waits = new Set<Promise<void>>();
  /** Maps the UID of each waiting task to whether a higher-priority task has preempted it. */
  readonly #isPreempted = new Map<string, boolean>();

  constructor(options: VolumeProvisioningOptions) {
    this.#options = options;
  }

  /** Takes over the tasks that must wait for a volume, and returns those that can be bound now. */
  holdBack(placed: readonly Placed[]): readonly Placed[] {
    const groupOf = ({ gang, queued }: Placed): string => gang ?? queued.task.uid;
    const waiting = placed.filter((one) => this.#unprovisioned(one).length > 0);
    if (waiting.length === 0) return placed;
    const groups = new Set(waiting.map(groupOf));
    for (const group of groups) {
      const members = placed.filter((one) => groupOf(one) === group);
      const wait = this.#provision(members).finally(() => this.#waits.delete(wait));
      this.#waits.add(wait);
    }
    return placed.filter((one) => !groups.has(groupOf(one)));
  }

  /** Ends the wait of preemption victims. They are not bound yet, so the API server cannot evict them. */
  preempt(displacements: readonly Displacement[]): void {
    for (const { uid } of displacements.flatMap(({ preemption }) => preemption.victims))
      if (this.#isPreempted.has(uid)) this.#isPreempted.set(uid, true);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#waits);
  }

  #unprovisioned({ queued }: Placed): string[] {
    return (queued.task.claims ?? []).filter((key) => this.#options.claims.isProvisionedExternally(key));
  }

  async #provision(members: readonly Placed[]): Promise<void> {
    const { onWaiting, onReady, onFailed } = this.#options;
    const nodes = new Map<string, string>();
    for (const one of members) {
      this.#isPreempted.set(one.queued.task.uid, false);
      const keys = this.#unprovisioned(one);
      for (const key of keys) nodes.set(key, one.node);
      if (keys.length > 0) onWaiting(one, keys);
    }
    try {
      const selections = await Promise.all([...nodes].map(([key, node]) => this.#select(key, node)));
      await this.#untilBound(members, selections);
    } catch (error) {
      for (const one of members) onFailed(one, error as Error);
      return;
    } finally {
      for (const { queued } of members) this.#isPreempted.delete(queued.task.uid);
    }
    onReady(members);
  }

  /** Writes the node to the claim. Throws ApiError Conflict if the claim has changed in the meantime. */
  async #select(key: string, node: string): Promise<Selection> {
    const claim = this.#options.claims.claim(key)!;
    const selected = selectedNodeOf(claim);
    // A volume that many nodes can mount is provisioned for the node of the first task.
    if (selected === node || (selected !== undefined && !isSingleNode(accessModeOf(claim))))
      return { key, node: selected };
    const { name, namespace, resourceVersion } = claim.metadata;
    const body = { metadata: { resourceVersion, annotations: { [selectedNodeAnnotation]: node } } };
    await this.#options.client.patch(PersistentVolumeClaim, { namespace, name }, { type: 'merge', body });
    return { key, node, before: claim };
  }

  async #untilBound(members: readonly Placed[], selections: readonly Selection[]): Promise<void> {
    const { clock, tasks } = this.#options;
    const { signal } = this.#stopped;
    const areBound = (): boolean => {
      if (signal.aborted)
        throw new ApiError(
          'ServiceUnavailable',
          'the scheduler stopped while a volume was being provisioned',
        );
      for (const { key, uid } of members.map(({ queued }) => queued.task)) {
        if (tasks.get(key)?.metadata.uid !== uid) throw new ApiError('NotFound', `task ${key} was deleted`);
        if (this.#isPreempted.get(uid)) throw new ApiError('Conflict', `task ${key} was preempted`);
      }
      return selections.filter((selection) => !this.#isBound(selection)).length === 0;
    };
    if (!(await poll(areBound, { clock, intervalMs: checkMs, timeoutMs, signal })))
      throw new ApiError('Timeout', 'no volume was provisioned in time');
  }

  /** Throws if the claim will get no volume on the node. A provisioner says so by removing the annotation. */
  #isBound({ key, node, before }: Selection): boolean {
    const claim = this.#options.claims.claim(key);
    if (claim?.spec.volumeName !== undefined) return true;
    if (claim && (claim === before || selectedNodeOf(claim) === node)) return false;
    throw new ApiError('Conflict', `no volume was provisioned for claim ${key} on node ${node}`);
  }
}

interface Selection {
  key: string;
  node: string;
  /** The cached claim from before the annotation was written. The cache returns it until it catches up. */
  before?: PersistentVolumeClaim;
}

/** Returns the message for a task that waits for the volumes of these claims. */
export function provisioningMessage(claims: readonly string[], node: string): string {
  const names = claims.map((key) => JSON.stringify(splitKey(key).name)).join(', ');
  return `waiting for PersistentVolumeClaim ${names} to get a volume on node ${node}; if this lasts, see the events of the claim`;
}
