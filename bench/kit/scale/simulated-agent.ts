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
  Task,
} from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { knownServers } from '../../../client/access/known-servers.ts';
import type { Client } from '../../../client/client.ts';
import { connect } from '../../../client/http-client.ts';
import { Informer } from '../../../client/informer.ts';
import type { Scope } from '../../../client/reflector.ts';
import { multiplexed } from '../../../client/transport/multiplexed-transport.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { NodeLease } from '../../../nodeagent/node/node-lease.ts';
import { decideSimulated } from '../../../nodeagent/simulated/decide.ts';
import { reportLoops, summaryOf } from './node-reports.ts';

export interface AgentSettings {
  /** By default, the API servers choose the duration. */
  leaseSeconds?: number | undefined;
  /** How many of a real agent's watches to open. The first is that of the node's tasks. */
  watches: number;
}

/** The port at which the API servers ask an agent for its usage. An agent without one reports no usage or status. */
export interface AgentEndpoint {
  port: number;
  summary?: () => string;
}

function otherWatches(node: string): { resource: Resource<KubeObject>; scope?: Scope }[] {
  return [
    { resource: Node, scope: { fieldSelector: `metadata.name=${node}` } },
    { resource: PersistentVolume, scope: { fieldSelector: `spec.nodeName=${node}` } },
    ...[nodeRanges, credentialsRecord].map(({ namespace, name }) => ({
      resource: ConfigMap,
      scope: { namespace, fieldSelector: `metadata.name=${name}` },
    })),
    { resource: Service },
    { resource: EndpointSlice },
    { resource: NetworkPolicy },
  ];
}

export const agentWatches: number = 1 + otherWatches('').length;

/** Returns a function that stops the agent. Its requests have the user agent `gantry-agent/<node>`. */
export function startAgent(
  node: string,
  config: ClusterConfig,
  {
    openTransport = multiplexed,
    endpoint,
    ...settings
  }: AgentSettings & { openTransport?: typeof multiplexed; endpoint?: AgentEndpoint },
): () => Promise<void> {
  const userAgent = `gantry-agent/${node}`;
  const client = connect(config, { userAgent, openTransport });
  const leaseClient = connect(config, { userAgent, openTransport, maxConnections: 1 });
  const tasks = new Informer({
    client,
    resource: Task,
    scope: { fieldSelector: `spec.nodeName=${node}` },
    logger,
  });
  const step = (): Promise<void> => report(client, tasks.cache.list());
  const reports = new Loop({ name: 'task-reports', step, intervalMs: 600_000, logger });
  tasks.onChange(() => reports.wake());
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
    ...otherWatches(node)
      .slice(0, settings.watches - 1)
      .map((watch) => new Informer({ ...watch, client, logger })),
  ];
  if (endpoint) {
    endpoint.summary = () => summaryOf(node, tasks.cache.list());
    const usageGapMs = (): number => knownServers(config).usageGapMs;
    parts.push(
      ...reportLoops({
        client,
        name: node,
        port: endpoint.port,
        tasks: () => tasks.cache.list(),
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

async function report(client: Client, tasks: readonly Task[]): Promise<void> {
  for (const task of tasks) {
    const step = decideSimulated(task, systemClock.now());
    if (step.type === 'report') await client.updateStatus(Task, { ...task, status: step.status });
    if (step.type === 'remove')
      await client.delete(Task, task.metadata, {
        gracePeriodSeconds: 0,
        preconditions: { uid: task.metadata.uid },
      });
  }
}
