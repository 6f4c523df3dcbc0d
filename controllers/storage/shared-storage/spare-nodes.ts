/** Reads the health of shared storage, and decides whether a node can be stopped without endangering it. */

import { ConfigMap, Lease, Node } from '../../../api/kinds/resources.ts';
import {
  currentStatus,
  type SharedSettings,
  type SharedStatus,
  settingsOf,
  sharedStorage,
  statusLease,
} from '../../../api/kinds/storage/shared-storage.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';

export interface SharedHealth {
  settings: SharedSettings;
  /** Undefined if the operator has not reported lately: Ceph is starting, or its monitors have no quorum. */
  status: SharedStatus | undefined;
  nodes: Node[];
}

/** Returns undefined if shared storage is not enabled. */
export async function readSharedHealth(client: Client, clock: Clock): Promise<SharedHealth | undefined> {
  const config = await client.get(ConfigMap, sharedStorage).catch(undefinedIfNotFound);
  const settings = config && settingsOf(config);
  if (!settings) return undefined;
  const status = currentStatus(await client.get(Lease, statusLease).catch(undefinedIfNotFound), clock.now());
  return { settings, status, nodes: (await client.list(Node)).items };
}

/**
 * Returns why the node must keep running, or undefined if two copies of all data and two monitors remain
 * without it. A cordoned node counts as stopped, because it may be stopped at any time.
 */
export function reasonToKeep(name: string, { settings, status, nodes }: SharedHealth): string | undefined {
  if (!status) return 'its health is unknown';
  if (!status.isAvailable) return 'some of its data is unavailable';
  const absence = (other: string): string | undefined => {
    const node = nodes.find(({ metadata }) => metadata.name === other);
    if (!node || !isConditionTrue(node.status.conditions, 'Ready')) return `node ${other} is not ready`;
    return node.spec.unschedulable ? `node ${other} is cordoned too` : undefined;
  };
  const reasons: (string | undefined)[] = [];
  const holders = status.nodes.filter(({ state }) => state === 'Up' || state === 'Leaving');
  if (holders.some((holder) => holder.name === name)) {
    if (status.isDegraded) return 'some of its data has fewer than three copies';
    reasons.push(...holders.filter((holder) => holder.name !== name).map((holder) => absence(holder.name)));
  }
  if (settings.monitors.some(({ id, node }) => node === name && status.quorum.includes(id)))
    for (const { id, node } of settings.monitors.filter((monitor) => monitor.node !== name))
      reasons.push(status.quorum.includes(id) ? absence(node) : `the monitor on node ${node} is down`);
  return reasons.find((reason) => reason !== undefined);
}
