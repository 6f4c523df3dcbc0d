/** Derives the phase and the conditions of a NodeMaintenance from its nodes. Pure functions. */
import type { ActiveNode } from '../../../api/kinds/maintenance/node-maintenance.ts';
import { nextOpenMs } from '../../../api/kinds/maintenance/round.ts';
import type { NodeMaintenance } from '../../../api/kinds/resources.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';

type Status = NodeMaintenance['status'];

interface Summary {
  phase: NonNullable<Status['phase']>;
  reason: string;
  message: string;
}

const maxListed = 3;

export function listSome(items: readonly string[]): string {
  const more = items.length > maxListed ? [`and ${items.length - maxListed} more`] : [];
  return [...items.slice(0, maxListed), ...more].join('; ');
}

/** Returns why no node's update may start now: deletion, `spec.suspend` or a closed window. */
export function pauseOf({ metadata, spec }: NodeMaintenance, nowMs: number): Summary | undefined {
  if (metadata.deletionTimestamp) return paused('Deleting', 'the maintenance is being deleted');
  if (spec.suspend) return paused('Suspended', 'spec.suspend is true');
  const openMs = nextOpenMs(spec, nowMs);
  return openMs > nowMs
    ? paused('WindowClosed', `the window is closed until ${timestamp(openMs)}`)
    : undefined;
}

/** Returns the status with its phase and conditions. `pending` names the nodes that have not started this round. */
export function withSummary(
  maintenance: NodeMaintenance,
  pending: ReadonlySet<string>,
  nowMs: number,
): Status {
  const { updated = [], active = [], blocked = [], conditions: before } = maintenance.status;
  const total = updated.length + active.length + pending.size;
  const status = { ...maintenance.status, total, blocked: blocked.filter(({ name }) => pending.has(name)) };
  const { phase, reason, message } = summarize({ ...maintenance, status }, nowMs);
  const observedGeneration = maintenance.metadata.generation ?? 0;
  const why = {
    observedGeneration,
    reason,
    message: `${updated.length} of ${total} nodes updated; ${message}`,
  };
  const progressing = {
    type: 'Progressing',
    status: reason === 'InProgress' ? 'True' : 'False',
    ...why,
  } as const;
  const kept = before?.filter(({ type }) => type === progressing.type || type === phase);
  let conditions = withCondition(kept, progressing, nowMs);
  if (phase === 'Complete' || phase === 'Failed')
    conditions = withCondition(conditions, { type: phase, status: 'True', ...why }, nowMs);
  return { ...status, phase, conditions, observedGeneration };
}

function summarize(maintenance: NodeMaintenance, nowMs: number): Summary {
  const { spec, status } = maintenance;
  const { total, updated = [], active = [], blocked = [], deferred = [] } = status;
  const failures = active.filter(({ failure }) => failure);
  const pause = pauseOf(maintenance, nowMs);
  if (failures.length > 0) {
    const advice =
      pause && spec.retry > (status.retry ?? 0)
        ? `the retry waits, because ${pause.message}`
        : `to continue, fix the cause and set spec.retry to ${spec.retry + 1}`;
    return { phase: 'Failed', reason: failures[0]!.failure!, message: `${describe(failures)}; ${advice}` };
  }
  if (total === 0)
    return { phase: 'Running', reason: 'NoNodes', message: 'spec.nodeSelector matches no node' };
  const finishing = active.length > 0 ? `; still finishing: ${describe(active)}` : '';
  if (status.round !== spec.round) return paused('NewRound', `round ${spec.round} is next${finishing}`);
  if (updated.length === total)
    return { phase: 'Complete', reason: 'Complete', message: 'increase spec.round to update them again' };
  if (pause) return paused(pause.reason, `${pause.message}${finishing}`);
  const obstacles = [...deferred, ...blocked].map(
    ({ name, message }) => `node ${name} cannot start: ${message}`,
  );
  if (active.length === 0 && obstacles.length > 0)
    return { phase: 'Running', reason: 'Blocked', message: listSome(obstacles) };
  return {
    phase: 'Running',
    reason: 'InProgress',
    message: describe(active) || 'waiting for the scheduler to select a node',
  };
}

function paused(reason: string, message: string): Summary {
  return { phase: 'Paused', reason, message };
}

function describe(entries: readonly ActiveNode[]): string {
  return listSome(
    entries.map(
      ({ name, step, failure, message }) =>
        `node ${name} ${failure ? 'failed' : `is ${step.toLowerCase()}`}${message ? `: ${message}` : ''}`,
    ),
  );
}
