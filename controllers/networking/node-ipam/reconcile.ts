/**
 * The node IPAM controller allocates a task subnet from the cluster CIDR to each node that requests one. It
 * records the subnets of all nodes in a ConfigMap that the agents read.
 *
 * The ConfigMap is written before the nodes, with optimistic concurrency. A subnet is therefore never
 * allocated twice, even with stale caches or after a change of leader.
 */
import { isDeepStrictEqual } from 'node:util';
import { nodeRanges, nodeRangesData, readNodeRanges } from '../../../api/kinds/nodes/node-ranges.ts';
import { ConfigMap, Node } from '../../../api/kinds/resources.ts';
import { controller, type ReconcileContext } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { nodeExists } from '../../toolkit/node-exists.ts';
import { type ClusterRange, defaultClusterRange, readClusterRanges } from './cluster-range.ts';
import { decideRanges, rangeFacts } from './decide.ts';

const recordKey = `${nodeRanges.namespace}/${nodeRanges.name}`;

export const nodeIpamController = (
  clusters: readonly ClusterRange[] = readClusterRanges(defaultClusterRange),
) =>
  controller(ConfigMap)
    .when(({ object }) => object.metadata.name === nodeRanges.name)
    .watches(
      Node,
      () => [recordKey],
      (change) =>
        change.type !== 'updated' || !isDeepStrictEqual(rangeFacts(change.object), rangeFacts(change.old)),
    )
    .options({ name: 'node-ipam', concurrency: 1, gatherMs: 50 })
    .reconcileKey((key, context) =>
      key === recordKey ? reconcileRanges(clusters, context) : Promise.resolve(),
    );

async function reconcileRanges(
  clusters: readonly ClusterRange[],
  { cache, client, events }: Pick<ReconcileContext, 'cache' | 'client' | 'events'>,
): Promise<void> {
  const record = cache(ConfigMap).get(recordKey);
  const recorded = readNodeRanges(record?.data);
  const nodes = cache(Node).list();
  const missing = recorded.filter(({ node }) => !cache(Node).get(node));
  // A ConfigMap records the address ranges that are allocated to nodes. If it lists a node that is missing
  // from the cache, the node may be too new for the cache rather than deleted. Ask the API server, and skip
  // this reconcile if the node exists.
  for (const { node } of missing) if (await nodeExists(node, client)) return;
  const { ranges, allocated, problems } = decideRanges(nodes, recorded, clusters);
  await write(client, record, nodeRangesData(ranges));
  for (const { node, ranges: own } of allocated) {
    const body = { metadata: { uid: node.metadata.uid }, spec: { podCIDR: own[0], podCIDRs: own } };
    await ignoringChanges(() => client.patch(Node, { name: node.metadata.name }, { type: 'merge', body }));
  }
  for (const { node, ...event } of problems) events.record(node, { type: 'Warning', ...event });
}

async function write(
  client: ReconcileContext['client'],
  record: ConfigMap | undefined,
  data: Record<string, string>,
): Promise<void> {
  if (isDeepStrictEqual(record?.data ?? {}, data)) return;
  if (record) await client.update(ConfigMap, { ...record, data });
  else await client.create(ConfigMap, { metadata: { ...nodeRanges }, data });
}
