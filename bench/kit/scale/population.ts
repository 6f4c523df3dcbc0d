/**
 * Fills a cluster with running Pods. The real components build one block: a namespace with its Deployments, and
 * the nodes that run them. The other blocks are renamed copies of its store entries, which cost far less.
 */
import { names } from '../../../api/kinds/names.ts';
import { zoneLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { Deployment, type Job, Namespace, Node, Pod } from '../../../api/kinds/resources.ts';
import { kindPrefix } from '../../../api/server/objects/keys.ts';
import { openStore } from '../../../api/store/open-store.ts';
import type { KeyValue, Operation } from '../../../api/store/store.ts';
import type { Client, Draft, ObjectKey } from '../../../client/client.ts';
import { templateHash } from '../../../controllers/workloads/job/task-template.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { parallel } from '../control-plane.ts';
import { deploymentsOf, namespaceOf, nodesOf, nodesPerBlock, subnetOf } from './blocks.ts';
import type { ControlPlane } from './control-planes.ts';
import { progress, reach } from './progress.ts';
import { startAgent } from './simulated-agent.ts';

const keysPerTransaction = 200;

export function deploymentOf(metadata: ObjectKey, replicas: number): Draft<Deployment> {
  const labels = { app: metadata.name };
  const containers = [
    { name: 'main', image: 'app:1', resources: { requests: { cpu: '100m', memory: '500Mi' } } },
  ];
  const template = { metadata: { labels }, spec: { containers } };
  return { metadata, spec: { replicas, selector: { matchLabels: labels }, template } };
}

/** Builds block 0 and returns its Pods by Deployment. Its leases last an hour, until other agents take over. */
export async function buildFirstBlock(plane: ControlPlane, podsPerNode: number): Promise<Map<string, Pod[]>> {
  const { system, cell, client, config, decidingParts } = plane;
  const namespace = namespaceOf(0);
  await plane.startDecidingParts();
  await client.create(Namespace, { metadata: { name: namespace } });
  await Promise.all(nodesOf(0).map((name, at) => createNode(client, name, `z${at % 3}`)));
  const stops = nodesOf(0).map((node) =>
    startAgent(node, config, { system, leaseSeconds: 3600, watches: 1 }),
  );
  await Promise.all(deploymentsOf(1).map((key) => client.create(Deployment, deploymentOf(key, podsPerNode))));
  await reach('running Pods in the first namespace', nodesPerBlock * podsPerNode, () =>
    availablePods(client),
  );
  await Promise.all([...stops.map((stop) => stop()), ...decidingParts.map((part) => cell.kill(part))]);
  return Map.groupBy(
    (await client.list(Pod, { namespace })).items,
    ({ metadata }) => metadata.labels!['app']!,
  );
}

export async function availablePods(client: Client): Promise<number> {
  const { items } = await client.list(Deployment);
  return items.reduce((sum, { status }) => sum + (status.availableReplicas ?? 0), 0);
}

async function createNode(client: Client, name: string, zone: string): Promise<void> {
  const labels = { 'kubernetes.io/hostname': name, [zoneLabel]: zone };
  await client.create(Node, { metadata: { name, labels } });
  const capacity = { cpu: '32', memory: '128Gi', pods: '110' };
  const status = { capacity, allocatable: capacity, conditions: [{ type: 'Ready', status: 'True' }] };
  await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
}

/** Copies block 0, without its Events, until there are `blocks`. */
export async function copyFirstBlock(plane: ControlPlane, blocks: number): Promise<void> {
  const store = await openStore(plane.store.url, { clock: systemClock, logger: silentLogger });
  try {
    const { items } = await store.list(plane.store.prefix);
    const entries = items.filter(({ key }) => key.includes(namespaceOf(0)) && !key.includes('/events/'));
    await parallel(blocks - 1, 2, async (index) => {
      const copies = copiesOf(entries, index + 1);
      while (copies.length > 0)
        await store.transact({ compares: [], operations: copies.splice(0, keysPerTransaction) });
      if ((index + 2) % 20 === 0) progress(`namespaces: ${index + 2} of ${blocks}`);
    });
  } finally {
    await store.close();
  }
}

function copiesOf(entries: readonly KeyValue[], block: number): Operation[] {
  const uidStart = block.toString(16).padStart(8, '0');
  const subnets = new Map(nodesOf(0).map((node, at) => [subnetOf(node), subnetOf(nodesOf(block)[at]!)]));
  const renamed = (text: string): string =>
    text
      .replaceAll(namespaceOf(0), namespaceOf(block))
      .replace(/10\.\d{3}\.\d{3}/g, (subnet) => subnets.get(subnet) ?? subnet)
      .replace(/\b[\da-f]{8}(?=(?:-[\da-f]{4}){4})/g, uidStart);
  // A job's template contains the UID of its ReplicaSet. With the old hash, the job would replace its tasks.
  const hashOf = (job: string): string => templateHash(JSON.parse(job) as Job);
  const jobs = entries
    .filter(({ key }) => key.startsWith(kindPrefix(names.Job)))
    .map(({ value }) => String(value));
  const hashes = new Map(jobs.map((job) => [hashOf(job), hashOf(renamed(job))]));
  const copied = (text: string): string =>
    renamed(text).replace(/\b[\da-f]{10}\b/g, (hash) => hashes.get(hash) ?? hash);
  return entries.map(({ key, value }) => ({
    type: 'put',
    key: copied(key),
    value: Buffer.from(copied(value.toString('latin1')), 'latin1'),
  }));
}
