/** What the nodes use of their CPU, memory and disks, as a stream. Metrics have no watch, so the stream polls them. */
import { combineLatest, defer, map, type Observable, repeat, tap } from 'rxjs';
import type { Node } from '../../../api/kinds/resources.ts';
import { type ResourceList, resourceAmounts } from '../../../api/meta/quantity.ts';
import { sumBy } from '../../../lib/sum.ts';
import { after } from '../../../operations/watch/streams.ts';
import type { NodeUsage, UsedPart, Views } from '../../protocol/live.ts';
import { computed, objectsOf, watchType } from './sources.ts';
import type { ViewContext } from './view-context.ts';

interface NodeMetrics {
  metadata: { name: string };
  usage: ResourceList;
}

const pollMs = 15_000;
/** The API server asks every agent for its metrics, so a large cluster is polled less often. */
const pollMsPerNode = 50;

export function watchNodeUsage(_query: Views['usage']['query'], context: ViewContext): Observable<NodeUsage> {
  const { viewer, clock } = context;
  let count = 0;
  const nodes = watchType(context, 'nodes', {}).pipe(
    tap(({ items }) => {
      count = items.size;
    }),
  );
  const metrics = defer(() => viewer.client.raw('/apis/metrics.k8s.io/v1beta1/nodes')).pipe(
    map((list) => (list as { items: NodeMetrics[] }).items),
    repeat({ delay: () => after(clock, Math.max(pollMs, count * pollMsPerNode)) }),
  );
  return combineLatest([nodes, metrics]).pipe(
    computed(clock, ([collection, measured]) => nodeUsage(objectsOf([collection]) as Node[], measured)),
  );
}

/** A node that reports nothing adds no capacity either, because it would otherwise count as empty. */
export function nodeUsage(nodes: readonly Node[], metrics: readonly NodeMetrics[]): NodeUsage {
  const usages = new Map(metrics.map(({ metadata, usage }) => [metadata.name, resourceAmounts(usage)]));
  const reporting = nodes.flatMap(({ metadata: { name }, status }) => {
    const usage = usages.get(name);
    return usage ? { name, usage, capacity: resourceAmounts(status.capacity) } : [];
  });
  const partsOf = (resource: string) =>
    reporting.flatMap(({ name, usage: { [resource]: used }, capacity: { [resource]: capacity } }) =>
      used !== undefined && capacity ? { node: name, used, capacity } : [],
    );
  const [disk] = partsOf('ephemeral-storage').sort(
    (left, right) => right.used / right.capacity - left.used / left.capacity,
  );
  return {
    nodes: nodes.length,
    reporting: reporting.length,
    cpu: totalOf(partsOf('cpu')),
    memory: totalOf(partsOf('memory')),
    disk,
  };
}

function totalOf(parts: readonly UsedPart[]): UsedPart | undefined {
  if (parts.length === 0) return undefined;
  return { used: sumBy(parts, ({ used }) => used), capacity: sumBy(parts, ({ capacity }) => capacity) };
}
