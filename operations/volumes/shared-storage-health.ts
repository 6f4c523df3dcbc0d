/** Describes the health of shared storage, and waits until a node can be stopped without endangering it. */
import { PersistentVolume, Task } from '../../api/kinds/resources.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { isSharedVolume, roleLabel, sharedStorage } from '../../api/kinds/storage/shared-storage.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { exclusionReason } from '../../controllers/storage/shared-storage/members.ts';
import {
  readSharedHealth,
  reasonToKeep,
  type SharedHealth,
} from '../../controllers/storage/shared-storage/spare-nodes.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { poll } from '../../lib/poll.ts';
import type { WatchContext } from '../watch/streams.ts';

export { readSharedHealth, type SharedHealth };

const pauseMs = 1000;
/** How long to wait while Ceph is down. A failover takes under two minutes; a longer outage needs an administrator. */
const outageMs = 300_000;

export function healthSummary({ settings, status }: SharedHealth): { isHealthy: boolean; text: string } {
  const unhealthy = (text: string) => ({ isHealthy: false, text });
  if (!status)
    return unhealthy(settings.isNew ? 'Starting' : 'Unknown: two of the three monitors must be running');
  if (!status.isAvailable) return unhealthy('Unavailable: reads and writes wait');
  if (status.isDegraded)
    return unhealthy(
      `Degraded: some data has fewer than three copies${status.isMoving ? '; rebuilding' : ''}`,
    );
  if (settings.monitors.some(({ id }) => !status.quorum.includes(id)))
    return unhealthy('Degraded: a monitor is down');
  return { isHealthy: true, text: status.isMoving ? 'Healthy; rebalancing' : 'Healthy' };
}

/** Says why nodes hold no shared data, in one line for each reason. */
export function unusedNodes({ status, nodes }: SharedHealth): string[] {
  const members = new Set(status?.nodes.map(({ name }) => name));
  const byReason = new Map<string, string[]>();
  for (const node of status ? nodes : []) {
    const reason = members.has(node.metadata.name) ? undefined : exclusionReason(node);
    if (reason !== undefined) addToGroup(byReason, reason, node.metadata.name);
  }
  return [...byReason].map(([reason, [first, ...more]]) => {
    const others = more.length > 0 ? ` (and ${more.length} more)` : '';
    return `node ${first}${others} holds no data, because it ${reason}`;
  });
}

export async function claimedBytes(client: Client): Promise<number> {
  const { items } = await client.list(PersistentVolume);
  return items.filter(isSharedVolume).reduce((sum, volume) => sum + bytesOf(volume), 0);
}

/** Describes the containers of shared storage that cannot start, one in each line. */
export async function failingDaemons(client: Client): Promise<string[]> {
  const { items } = await client.list(Task, { namespace: sharedStorage.namespace, labelSelector: roleLabel });
  return items.flatMap(({ metadata, status }) =>
    (status.containerStatuses ?? []).flatMap(({ name, state, lastState }) => {
      const message = state?.waiting && (lastState?.terminated?.message ?? state.waiting.message);
      return message
        ? [`task ${metadata.name}, container ${name}: ${message.trim().split('\n').at(-1)}`]
        : [];
    }),
  );
}

export interface SpareWait extends WatchContext {
  timeoutMs: number;
  /** Called with a message whenever the reason for waiting changes. */
  onWait: (message: string) => void;
}

/** Shared storage is down and will not recover by itself, so it is unknown whether a node can be stopped safely. */
export class SharedStorageDownError extends ApiError {
  constructor(node: string, cause: string) {
    super(
      'Conflict',
      `shared storage is down (${cause}), and node ${node} may hold the last copy of its data; see 'gantry storage status'. Repair it, and run the command again. If it is lost for good, run 'gantry remove ${node} --keep-volumes', and replace it with 'gantry storage disable' and 'gantry storage enable'`,
    );
  }
}

/** Returns the storage nodes that are not ready, if there are more of them than Ceph tolerates. */
function tooManyAbsentNodes({ settings, status, nodes }: SharedHealth): string[] | undefined {
  const isAbsent = (name: string): boolean =>
    !isConditionTrue(nodes.find(({ metadata }) => metadata.name === name)?.status.conditions, 'Ready');
  const members = status ? status.nodes.map(({ name }) => name) : settings.monitors.map(({ node }) => node);
  const absent = members.filter(isAbsent);
  return absent.length >= 2 ? absent : undefined;
}

/**
 * Waits until shared storage can do without the node. Throws ApiError Timeout otherwise, or SharedStorageDownError
 * if waiting cannot help.
 */
export async function waitUntilSpare(
  node: string,
  { client, clock, signal, timeoutMs, onWait }: SpareWait,
): Promise<void> {
  const { namespace } = sharedStorage;
  const fieldSelector = `spec.nodeName=${node}`;
  const { items } = await client.list(Task, { namespace, labelSelector: roleLabel, fieldSelector });
  if (items.length === 0) return;
  let availableMs = clock.monotonicMs();
  let previous = '';
  const isSpare = async (isLast: boolean): Promise<boolean> => {
    const health = await readSharedHealth(client, clock);
    const reason = health && reasonToKeep(node, health);
    if (!health || reason === undefined) return true;
    if (health.status?.isAvailable) availableMs = clock.monotonicMs();
    else {
      const absent = tooManyAbsentNodes(health);
      if (absent) throw new SharedStorageDownError(node, `nodes ${absent.join(', ')} are not ready or gone`);
      if (clock.monotonicMs() - availableMs >= outageMs)
        throw new SharedStorageDownError(node, `it has not recovered in ${outageMs / 60_000} minutes`);
    }
    const message = `shared storage still needs node ${node}, because ${reason}; see 'gantry storage status'`;
    if (isLast) throw new ApiError('Timeout', message);
    if (reason !== previous) onWait(`waiting: ${message}`);
    previous = reason;
    return false;
  };
  await poll(isSpare, { clock, intervalMs: pauseMs, timeoutMs, signal });
}
