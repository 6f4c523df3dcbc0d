/**
 * Defines two records about a cluster's control plane servers: the ConfigMap that lists their etcd members,
 * and the health report that the API server returns.
 */
import { systemNamespace } from '../names.ts';

/**
 * The ConfigMap that holds etcd's CA certificate under the key `authority`, and the address of each server
 * under `member.NAME`.
 */
export const storeRecord = { namespace: systemNamespace, name: 'gantry-store' } as const;
export const memberKeyPrefix = 'member.';

export function serversInRecord(
  data: Readonly<Record<string, string>> = {},
): { name: string; address: string }[] {
  return Object.entries(data)
    .filter(([key]) => key.startsWith(memberKeyPrefix))
    .map(([key, address]) => ({ name: key.slice(memberKeyPrefix.length), address }));
}

/**
 * The API path for control plane health. A `GET` request returns a ControlPlaneReport. `DELETE
 * /control-plane/servers/NAME` removes the etcd member of a dead server.
 */
export const controlPlanePath = '/control-plane';
export const serverPath = (name: string): string => `${controlPlanePath}/servers/${name}`;

export interface ControlPlaneReport {
  /** The health of each API server. This list and `members` are empty if the cluster's store is not etcd. */
  apiServers: ApiServerReport[];
  members: MemberReport[];
}

export interface ApiServerReport {
  /** The name of the API server's machine, if it was set up by `gantry server` or `gantry join`. */
  name?: string;
  address: string;
  /** Why the API server is not ready. Unset if it is ready. */
  problem?: string;
}

export interface MemberReport {
  /** The etcd member's name. Empty if the member has never started. */
  name: string;
  peerUrl: string;
  isLearner: boolean;
  isLeader: boolean;
  sizeBytes?: number;
  /** Why the etcd member is unhealthy. Unset if the member responds and has a leader. */
  problem?: string;
}

/** The port of the API server, unless `--port` sets another. */
export const defaultServerPort = 6443;

export const recoverCommand = 'gantry server --recover-quorum';
export const recoveryAdvice = `if a majority of the servers is lost for good, run '${recoverCommand}' on a surviving one`;
