/**
 * Resolves downward API values: task fields, label and annotation maps, and container resources. Pure, except
 * that it reads the machine's CPU count.
 */
import { availableParallelism } from 'node:os';
import type { FieldRef, ResourceFieldRef } from '../../api/kinds/tasks/task-downward.ts';
import { effectiveLimit } from '../../api/kinds/tasks/task-resources.ts';
import { formatBytes, parseQuantity } from '../../api/meta/quantity.ts';
import { allAddresses } from '../network/ip-family.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';

export type ValueSource = Pick<TaskRecord, 'task' | 'address' | 'secondAddress'>;
export type ValueNode = Pick<NodeFacts, 'name' | 'address' | 'secondAddress' | 'memoryBytes'>;

/** Returns the value of a `fieldRef`. A missing label or annotation yields an empty string. */
export function fieldValue({ fieldPath }: FieldRef, source: ValueSource, node: ValueNode): string {
  const { metadata, spec } = source.task;
  const podIPs = allAddresses(source.address === undefined ? node : source);
  const [, map, key] = /^metadata\.(labels|annotations)(?:\['([^']+)'\])?$/.exec(fieldPath) ?? [];
  if (map === 'labels' || map === 'annotations')
    return key === undefined ? mapText(metadata[map]) : (metadata[map]?.[key] ?? '');
  const fields: Record<string, string | undefined> = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
    'metadata.uid': metadata.uid,
    'spec.nodeName': node.name,
    'spec.serviceAccountName': spec.serviceAccountName,
    'status.hostIP': node.address,
    'status.hostIPs': allAddresses(node).join(','),
    'status.podIP': podIPs[0],
    'status.podIPs': podIPs.join(','),
  };
  return fields[fieldPath] ?? '';
}

/** Formats a map as the kubelet does: one `key="value"` per line, sorted by key. */
function mapText(entries: Readonly<Record<string, string>> = {}): string {
  const lines = Object.entries(entries).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  return lines.sort().join('\n');
}

/**
 * Returns the value of a `resourceFieldRef` in units of the divisor, rounded up. Throws an Error if the
 * container does not exist.
 */
export function resourceValue(
  { containerName, resource, divisor = '1' }: ResourceFieldRef,
  { task }: ValueSource,
  { node, ownContainer = '' }: { node: ValueNode; ownContainer?: string },
): string {
  const name = containerName ?? ownContainer;
  const { containers, initContainers = [] } = task.spec;
  const container = [...containers, ...initContainers].find((each) => each.name === name);
  if (!container) throw new Error(`the task has no container named ${name}`);
  const [part, kind = ''] = resource.split('.');
  const { requests = {}, limits = {} } = container.resources;
  const limit = effectiveLimit(task.spec, container, kind)?.amount ?? limits[kind];
  const amount = part === 'requests' ? (requests[kind] ?? '0') : (limit ?? nodeAmount(kind, node));
  const unit = parseQuantity(divisor).nano;
  return `${(parseQuantity(amount).nano + unit - 1n) / unit}`;
}

/** Returns the node's capacity, which is the effective limit if neither the container nor its task sets one. */
function nodeAmount(kind: string, { memoryBytes }: ValueNode): string {
  if (kind === 'cpu') return `${availableParallelism()}`;
  return kind === 'memory' ? formatBytes(memoryBytes) : '0';
}
