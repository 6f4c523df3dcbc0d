/** Metric families for Nodes, compatible with kube-state-metrics. */
import type { Node } from '../../kinds/nodes/node.ts';
import { milliCpu, wholeUnits } from '../../meta/quantity.ts';
import { conditionSamples, type Family, gauge, gauges, type Sample, seconds } from './family.ts';
import { unitOf } from './pod-families.ts';

function* amounts(list: Node['status']['capacity'] = {}): Generator<Sample> {
  for (const [resource, amount] of Object.entries(list))
    yield [
      { resource: resource.replaceAll(/[^a-zA-Z0-9]/g, '_'), unit: unitOf(resource) },
      resource === 'cpu' ? milliCpu(amount) / 1000 : wholeUnits(amount),
    ];
}

export const nodeFamilies: readonly Family<Node>[] = [
  gauges('kube_node_info', 'Information about a cluster node.', ({ status: { nodeInfo, addresses } }) => [
    [
      {
        kernel_version: nodeInfo?.kernelVersion,
        os_image: nodeInfo?.osImage,
        container_runtime_version: nodeInfo?.containerRuntimeVersion,
        kubelet_version: nodeInfo?.kubeletVersion,
        kubeproxy_version: 'deprecated',
        system_uuid: nodeInfo?.systemUUID,
        internal_ip: addresses?.find(({ type }) => type === 'InternalIP')?.address,
      },
      1,
    ],
  ]),
  gauge('kube_node_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauge(
    'kube_node_spec_unschedulable',
    'Whether a node can schedule new pods.',
    ({ spec }) => spec.unschedulable === true,
  ),
  gauges('kube_node_spec_taint', 'The taint of a cluster node.', ({ spec }) =>
    (spec.taints ?? []).map(({ key, value, effect }): Sample => [{ key, value, effect }, 1]),
  ),
  gauges('kube_node_status_condition', 'The condition of a cluster node.', ({ status }) =>
    conditionSamples(status.conditions),
  ),
  gauges('kube_node_status_capacity', 'The total amount of resources available for a node.', ({ status }) =>
    amounts(status.capacity),
  ),
  gauges(
    'kube_node_status_allocatable',
    'The amount of resources allocatable for pods (after reserving some for system daemons).',
    ({ status }) => amounts(status.allocatable),
  ),
];
