/** The rules of a maintenance round that the controller, the scheduler and `gantry plan` share. Pure functions. */
import { durationMs } from '../../../lib/duration.ts';
import { resolveCount } from '../../../lib/percent.ts';
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { nextTime } from '../jobs/cron-schedule.ts';
import type { Node } from '../nodes/node.ts';
import type { NodeMaintenance } from './node-maintenance.ts';

type Spec = NodeMaintenance['spec'];

export function selectedNodes({ nodeSelector }: Pick<Spec, 'nodeSelector'>, nodes: readonly Node[]): Node[] {
  const requirements = requirementsOf(nodeSelector);
  return nodes.filter(({ metadata }) => matchesLabels(requirements, metadata.labels));
}

/** Returns the names of the selected nodes that have not started this round. */
export function pendingNodes({ spec, status }: NodeMaintenance, nodes: readonly Node[]): string[] {
  const started = new Set([...(status.updated ?? []), ...(status.active ?? []).map(({ name }) => name)]);
  return selectedNodes(spec, nodes)
    .map(({ metadata }) => metadata.name)
    .filter((name) => !started.has(name));
}

export function concurrencyOf(spec: Spec, nodes: readonly Node[]): number {
  return resolveCount(spec.concurrency, selectedNodes(spec, nodes).length, 'up');
}

/** Maps each node that is in progress or has failed to the name of its NodeMaintenance. */
export function nodesInMaintenance(all: readonly NodeMaintenance[]): Map<string, string> {
  return new Map(
    all.flatMap(({ metadata, status }) =>
      (status.active ?? []).map(({ name }) => [name, metadata.name] as const),
    ),
  );
}

/** Returns the first time, from `nowMs` on, at which the window is open. */
export function nextOpenMs({ window }: Spec, nowMs: number): number {
  if (!window) return nowMs;
  // Validation rejects a schedule that has no next time.
  return Math.max(nowMs, nextTime(window, nowMs - durationMs(window.duration)!)!);
}
