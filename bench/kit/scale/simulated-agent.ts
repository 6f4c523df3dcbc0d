/** The API traffic of one node agent. It uses the agent's clients, informers and lease loop, and runs nothing. */

import { credentialsRecord } from '../../../api/kinds/access/credentials-record.ts';
import { nodeRanges } from '../../../api/kinds/nodes/node-ranges.ts';
import {
  ConfigMap,
  EndpointSlice,
  NetworkPolicy,
  Node,
  PersistentVolume,
  type Resource,
  Service,
  type Task,
} from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { knownServers } from '../../../client/access/known-servers.ts';
import type { Client } from '../../../client/client.ts';
import { connect } from '../../../client/http-client.ts';
import { type ChangeHandler, Informer } from '../../../client/informer.ts';
import type { Scope } from '../../../client/reflector.ts';
import { multiplexed } from '../../../client/transport/multiplexed-transport.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { NodeLease } from '../../../nodeagent/node/node-lease.ts';
import type { SystemName } from './control-planes.ts';
import { reportLoops, summaryOf } from './node-reports.ts';
import { gantryTasks, kubernetesPods, type TaskKind, taskReporter } from './task-reports.ts';

export interface AgentSettings {
  system: SystemName;
  /** By default, the API servers choose the duration. */
  leaseSeconds?: number | undefined;
  /** How many of a real agent's watches to open. The first two are those of the node's tasks and of all slices. */
  watches: number;
}

/** The port at which the API servers ask an agent for its usage. An agent without one reports no usage or status. */
export interface AgentEndpoint {
  port: number;
  summary?: () => string;
}

interface AgentOptions extends AgentSettings {
  openTransport?: typeof multiplexed;
  endpoint?: AgentEndpoint;
  onSliceChange?: ChangeHandler<KubeObject>;
}

function otherWatches(node: string, system: SystemName): { resource: Resource<KubeObject>; scope?: Scope }[] {
  // Kubernetes cannot select volumes by node. This watch stays empty in both systems.
  const volumeField = system === 'Gantry' ? 'spec.nodeName' : 'metadata.name';
  return [
    { resource: EndpointSlice },
    { resource: Node, scope: { fieldSelector: `metadata.name=${node}` } },
    { resource: PersistentVolume, scope: { fieldSelector: `${volumeField}=${node}` } },
    ...[nodeRanges, credentialsRecord].map(({ namespace, name }) => ({
      resource: ConfigMap,
      scope: { namespace, fieldSelector: `metadata.name=${name}` },
    })),
    { resource: Service },
    { resource: NetworkPolicy },
  ];
}

export const agentWatches: number = 1 + otherWatches('', 'Gantry').length;

/** Returns a function that stops the agent. Its requests have the user agent `gantry-agent/<node>`. */
export function startAgent(
  node: string,
  config: ClusterConfig,
  { openTransport = multiplexed, endpoint, onSliceChange, system, ...settings }: AgentOptions,
): () => Promise<void> {
  const userAgent = `gantry-agent/${node}`;
  const client = connect(config, { userAgent, openTransport });
  const leaseClient = connect(config, { userAgent, openTransport, maxConnections: 1 });
  const own = system === 'Gantry' ? followTasks(client, node, gantryTasks) : undefined;
  const { tasks, reports } = own ?? followTasks(client, node, kubernetesPods);
  const others = otherWatches(node, system)
    .slice(0, settings.watches - 1)
    .map((watch) => new Informer({ ...watch, client, logger, transform: withoutContent }));
  if (onSliceChange) others[0]?.onChange(onSliceChange);
  const parts = [
    new NodeLease({
      client: leaseClient,
      node,
      agent: node,
      leaseDurationSeconds: settings.leaseSeconds ?? (() => knownServers(config).leaseSeconds),
      logger,
    }),
    tasks,
    reports,
    ...others,
  ];
  if (endpoint) {
    endpoint.summary = () => summaryOf(node, tasks.cache.list());
    const usageGapMs = (): number => knownServers(config).usageGapMs;
    parts.push(
      ...reportLoops({
        client,
        name: node,
        port: endpoint.port,
        // Kubernetes stores no usage in a Pod's status.
        tasks: (): Task[] => own?.tasks.cache.list() ?? [],
        usageGapMs,
      }),
    );
  }
  for (const part of parts) part.start();
  return async () => {
    await Promise.all(parts.map((part) => part.stop()));
    client.close();
    leaseClient.close();
  };
}

function followTasks<T extends KubeObject>(
  client: Client,
  node: string,
  kind: TaskKind<T>,
): { tasks: Informer<T>; reports: Loop } {
  const scope = { fieldSelector: `spec.nodeName=${node}` };
  const tasks = new Informer({ client, resource: kind.resource, scope, logger });
  const report = taskReporter(client, node, kind);
  const step = (): Promise<void> => report(tasks.cache.list());
  const reports = new Loop({ name: 'task-reports', step, intervalMs: 600_000, logger });
  tasks.onChange(() => reports.wake());
  return { tasks, reports };
}

/** One heap could not hold every agent's copy of every slice. */
function withoutContent({ apiVersion, kind, metadata }: KubeObject): KubeObject {
  const { managedFields: _, ...rest } = metadata;
  return { apiVersion, kind, metadata: rest };
}
