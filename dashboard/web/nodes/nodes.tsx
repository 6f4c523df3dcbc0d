/** The nodes page: the state and utilization of every node. */
import type { Node } from '../../../api/kinds/resources.ts';
import { type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import { percent, UtilizationBar } from '../bars.tsx';
import { Loaded } from '../components.tsx';
import { type NodeMetrics, nodeState } from '../figures.ts';
import { usePolledList } from '../polled.ts';
import { addressOf } from '../routing.ts';
import { NodeMap } from './node-map.tsx';
import { placeLabels } from './node-places.ts';

/**
 * If the cluster has more nodes than this, the page shows a compact map with one square per node, instead of
 * one tile per node.
 */
const mostTiles = 60;
const everyMs = 10_000;
const properties = [
  'labels',
  ...Object.values(placeLabels),
  'spec',
  'unschedulable',
  'status',
  'conditions',
  'type',
  'allocatable',
  'cpu',
  'memory',
];

export function Nodes() {
  const nodes = usePolledList<Node>('/api/v1/nodes', { limit: '0' }, { everyMs, properties });
  return (
    <>
      <h1>Nodes</h1>
      <Loaded of={nodes}>
        {({ items }) => (items.length > mostTiles ? <NodeMap nodes={items} /> : <NodeTiles nodes={items} />)}
      </Loaded>
    </>
  );
}

/**
 * Shows one tile per node, with the node's current resource usage. To serve that usage, the API server
 * queries every node agent.
 */
function NodeTiles({ nodes }: { nodes: readonly Node[] }) {
  const metrics = usePolledList<NodeMetrics>('/apis/metrics.k8s.io/v1beta1/nodes');
  const usage = new Map(metrics.data?.items.map((one) => [one.metadata.name, resourceAmounts(one.usage)]));
  return (
    <div class="nodes">
      {nodes.map((node) => (
        <NodeTile key={node.metadata.name} node={node} usage={usage.get(node.metadata.name)} />
      ))}
    </div>
  );
}

/** Shows one node's state and resource usage. `usage` is undefined for simulated and unreachable nodes. */
function NodeTile({ node, usage }: { node: Node; usage: ResourceAmounts | undefined }) {
  const { name } = node.metadata;
  const state = nodeState(node);
  return (
    <a class={`node ${state}`} href={addressOf('nodes', name)} title={`${name} is ${state}`}>
      {name}
      {usage ? (
        <Usage of={usage} has={resourceAmounts(node.status.allocatable)} />
      ) : (
        <small>usage unknown</small>
      )}
    </a>
  );
}

function Usage({ of: usage, has }: { of: ResourceAmounts; has: ResourceAmounts }) {
  return ['cpu', 'memory'].map((resource) => {
    const part = (usage[resource] ?? 0) / (has[resource] || 1);
    const text = `${resource} ${percent(part)}`;
    return (
      <small key={resource}>
        {text}
        <UtilizationBar of={{ resource, part, text: `${text} in use` }} />
      </small>
    );
  });
}
