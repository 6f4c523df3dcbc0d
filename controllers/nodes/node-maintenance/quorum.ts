/** Decides whether etcd and shared storage keep their quorum if a node stops. */

import {
  type ControlPlaneReport,
  controlPlanePath,
  type MemberReport,
  serversInRecord,
  storeRecord,
} from '../../../api/kinds/control-plane/control-plane.ts';
import { ConfigMap, Task } from '../../../api/kinds/resources.ts';
import { roleLabel, sharedStorage } from '../../../api/kinds/storage/shared-storage.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import {
  readSharedHealth,
  reasonToKeep,
  type SharedHealth,
} from '../../storage/shared-storage/spare-nodes.ts';

export interface Quorums {
  members: readonly MemberReport[];
  storage?: { health: SharedHealth; nodes: ReadonlySet<string | undefined> } | undefined;
}

/** Reads the health of etcd and of shared storage, but each only if it runs on one of `nodes`. */
export async function readQuorums(client: Client, clock: Clock, nodes: readonly string[]): Promise<Quorums> {
  if (nodes.length === 0) return { members: [] };
  const record = await client.get(ConfigMap, storeRecord).catch(undefinedIfNotFound);
  const hasServer = serversInRecord(record?.data).some(({ name }) => nodes.includes(name));
  const members = hasServer ? ((await client.raw(controlPlanePath)) as ControlPlaneReport).members : [];
  const daemons = await client.list(Task, { namespace: sharedStorage.namespace, labelSelector: roleLabel });
  const holders = new Set(daemons.items.map(({ spec }) => spec.nodeName));
  const health = nodes.some((name) => holders.has(name)) ? await readSharedHealth(client, clock) : undefined;
  return { members, storage: health && { health, nodes: holders } };
}

/** Returns why the node must keep running, given that the `busy` nodes may stop at any time. */
export function quorumProblem(node: string, quorums: Quorums, busy: ReadonlySet<string>): string | undefined {
  return etcdProblem(node, quorums, busy) ?? storageProblem(node, quorums, busy);
}

function etcdProblem(node: string, { members }: Quorums, busy: ReadonlySet<string>): string | undefined {
  if (!members.some(({ name }) => name === node)) return undefined;
  const absent = members.find(({ name, problem }) => name !== node && (problem || busy.has(name)));
  return (
    absent &&
    `etcd needs it, because member ${absent.name || absent.peerUrl} ${absent.problem ?? 'is in maintenance'}`
  );
}

function storageProblem(node: string, { storage }: Quorums, busy: ReadonlySet<string>): string | undefined {
  if (!storage?.nodes.has(node)) return undefined;
  const nodes = storage.health.nodes.map((other) =>
    busy.has(other.metadata.name) ? { ...other, spec: { unschedulable: true } } : other,
  );
  const reason = reasonToKeep(node, { ...storage.health, nodes });
  return reason && `shared storage needs it, because ${reason}`;
}
