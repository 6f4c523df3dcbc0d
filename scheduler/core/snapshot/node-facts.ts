/**
 * Extracts the scheduling-relevant fields of a Node, and determines which node changes can make a pending
 * task schedulable.
 */

import { agentLacks, taskResourcesAnnotation } from '../../../api/kinds/nodes/agent-features.ts';
import type { Node, Taint } from '../../../api/kinds/nodes/node.ts';
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { runtimeHandlersOf } from '../../../api/kinds/nodes/runtime-handlers.ts';
import { schedulableCapacity } from '../../../api/kinds/scheduling/reclaimed-resources.ts';
import { normalReference } from '../../../api/kinds/tasks/image-reference.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import type { Labels } from '../../../api/meta/label-selector.ts';
import type { ResourceAmounts } from '../../../api/meta/quantity.ts';

export interface NodeFacts {
  name: string;
  /**
   * The node's allocatable resources. CPU is in millicores, and everything else is in whole units. Reclaimed
   * resources, which tasks request but do not use, are included under separate resource names.
   */
  allocatable: ResourceAmounts;
  /** The names of the node's GPUs. */
  devices: readonly string[];
  /** The size in bytes of each image on the node, by normalized image name. */
  images: ReadonlyMap<string, number>;
  labels: Labels;
  taints: readonly Taint[];
  /** Whether the node is cordoned (`spec.unschedulable`). */
  unschedulable: boolean;
  ready: boolean;
  /** Whether the node can provision local volumes for PersistentVolumeClaims. */
  provisionsVolumes: boolean;
  /** The node's `status.volumeTypes`. */
  volumeTypes?: readonly string[];
  volumeLimits?: Node['status']['volumeLimits'];
  runtimeHandlers?: readonly string[];
  /** Whether the node's agent is too old to enforce task-level resources. */
  ignoresTaskResources?: boolean;
  /**
   * The time at which the node joined the cluster, in milliseconds since the epoch. Set only for nodes in a
   * node pool. Unlike other nodes, the autoscaler may remove these when they are idle.
   */
  joinedMs?: number;
}

export type NodeChange = 'allocatable' | 'labels' | 'taints' | 'uncordoned' | 'ready';

export function nodeFacts(node: Node): NodeFacts {
  const { metadata, spec, status } = node;
  const joinedMs =
    metadata.labels?.[poolLabel] === undefined ? Number.NaN : Date.parse(metadata.creationTimestamp ?? '');
  return {
    name: metadata.name,
    allocatable: schedulableCapacity(status),
    devices: (status.devices ?? []).map(({ name }) => name),
    images: new Map(
      (status.images ?? []).flatMap(({ names, sizeBytes = 0 }) =>
        names.map((name) => [normalReference(name) ?? name, sizeBytes]),
      ),
    ),
    labels: metadata.labels ?? {},
    taints: spec.taints ?? [],
    unschedulable: spec.unschedulable ?? false,
    ready: isConditionTrue(status.conditions, 'Ready'),
    provisionsVolumes: status.volumeDirectory !== undefined,
    ...(status.volumeTypes ? { volumeTypes: status.volumeTypes } : {}),
    ...(status.volumeLimits ? { volumeLimits: status.volumeLimits } : {}),
    ...(status.runtimeHandlers ? { runtimeHandlers: runtimeHandlersOf(status) } : {}),
    ...(agentLacks(node, taskResourcesAnnotation) ? { ignoresTaskResources: true } : {}),
    ...(Number.isNaN(joinedMs) ? {} : { joinedMs }),
  };
}

/**
 * Returns the node changes that could make a pending task schedulable. Changes that only restrict the node
 * are omitted.
 */
export function helpfulChanges(before: NodeFacts, after: NodeFacts): ReadonlySet<NodeChange> {
  const changes = new Set<NodeChange>();
  if (grew(before.allocatable, after.allocatable) || differ(before.devices, after.devices))
    changes.add('allocatable');
  if (!before.provisionsVolumes && after.provisionsVolumes) changes.add('allocatable');
  if (differ(before.volumeTypes, after.volumeTypes)) changes.add('allocatable');
  if (differ(before.volumeLimits, after.volumeLimits)) changes.add('allocatable');
  if (differ(before.runtimeHandlers, after.runtimeHandlers)) changes.add('allocatable');
  if (before.ignoresTaskResources && !after.ignoresTaskResources) changes.add('allocatable');
  if (differ(before.labels, after.labels)) changes.add('labels');
  if (differ(before.taints, after.taints)) changes.add('taints');
  if (before.unschedulable && !after.unschedulable) changes.add('uncordoned');
  if (!before.ready && after.ready) changes.add('ready');
  return changes;
}

function grew(before: ResourceAmounts, after: ResourceAmounts): boolean {
  return Object.entries(after).some(([resource, amount]) => amount > (before[resource] ?? 0));
}

function differ(before: unknown, after: unknown): boolean {
  return JSON.stringify(before) !== JSON.stringify(after);
}
