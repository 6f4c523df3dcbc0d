/** Formats the explanations of `gantry why` as text. */
import { keyOf } from '../../api/meta/object-meta.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { Explanation, Note } from '../../operations/why/explain.ts';
import type { IngressExplanation } from '../../operations/why/ingress-why.ts';
import type { PoolExplanation } from '../../operations/why/pool-why.ts';
import type { QueueExplanation } from '../../operations/why/queue-why.ts';
import type { ReservationExplanation } from '../../operations/why/reservation-why.ts';
import { machineRows } from '../describe/node-pool.ts';
import { boundTaskText, pendingTaskText } from './task-text.ts';
import { workflowSourceText, workflowText } from './workflow-text.ts';

export function explanationText(explanation: Explanation | Note, nowMs: number): string {
  switch (explanation.type) {
    case 'Autoscaler':
      return `${explanation.message.join('\n  ')}\n`;
    case 'ReplicaFailure':
      return `${explanation.kind?.toLowerCase() ?? 'job'} ${explanation.job} ${explanation.message}\n`;
    case 'JobScale':
      return `job ${explanation.job} has ${explanation.message.join('\n  ')}\n`;
    case 'GroupRestart':
      return `job ${explanation.job} ${explanation.message.join('\n  ')}\n`;
    case 'TaskSize':
      return `size of job ${explanation.job}: ${explanation.message}\n`;
    case 'Ingress':
      return ingressText(explanation);
    case 'NodePool':
      return poolText(explanation, nowMs);
    case 'Reservation':
      return reservationText(explanation);
    case 'Workflow':
      return workflowText(explanation, nowMs);
    case 'WorkflowSource':
      return workflowSourceText(explanation, nowMs);
    case 'QueuedJob':
      return queuedJobText(explanation);
    case 'TaskStatus':
      return `task ${keyOf(explanation.task)} ${explanation.message}\n`;
    case 'BoundTask':
      return boundTaskText(explanation);
    case 'PendingTask':
      return pendingTaskText(explanation);
  }
}

/**
 * Formats a note, which is a finding that `gantry why` prints before its main explanation. Normally a blank
 * line follows the note. No blank line follows a note about autoscaling (type JobScale), because the main
 * explanation reads as a continuation of that note.
 */
export function noteText(note: Note, nowMs: number): string {
  return `${explanationText(note, nowMs)}${note.type === 'JobScale' ? '' : '\n'}`;
}

function ingressText({ ingress, addresses, backends, problems }: IngressExplanation): string {
  const state = addresses.length > 0 ? `is at ${addresses.join(', ')}` : 'has no address';
  const ready = backends === undefined ? '' : `; ready backends: ${backends}`;
  const isUnexplained = addresses.length === 0 && problems.length === 0;
  const details = isUnexplained ? ['no proxy serves it yet; its events may say why'] : problems;
  return `${[`ingress ${ingress} ${state}${ready}`, ...details].join('\n  ')}\n`;
}

function poolText(
  { pool, nodes, wanted, reason, obstacles, machines }: PoolExplanation,
  nowMs: number,
): string {
  const count = nodes === wanted ? `${nodes}` : `${nodes} of ${wanted}`;
  return [
    `node pool ${pool} has ${count} ${nodes === wanted ? 'nodes, as desired' : 'desired nodes'}\n`,
    reason ? `last change: ${reason}\n` : '',
    ...obstacles.map((obstacle) => `${obstacle.reason}: ${obstacle.message}\n`),
    machines.length > 0 ? `\n${formatTable(machineRows(machines, nowMs))}` : '',
  ].join('');
}

function reservationText(explanation: ReservationExplanation): string {
  const { reservation, reason, message, placed, units, tasks, earliest } = explanation;
  return [
    `reservation ${reservation} is ${reason}${message ? `: ${message}` : ''}\n`,
    `  ${placed} of ${units} placeholder tasks (which hold the reserved capacity) are placed; tasks using the reservation: ${tasks}\n`,
    earliest === undefined
      ? ''
      : `  the earliest time at which all placeholder tasks could be placed is ${earliest}\n`,
  ].join('');
}

function queuedJobText({ job, message, position, notes = [], ideas }: QueueExplanation): string {
  const head = `${[`job ${job} is waiting: ${message}`, position ?? [], notes].flat().join('\n  ')}\n`;
  if (!ideas) return head;
  if (ideas.length === 0)
    return `${head}\nNone of the simulated changes would, on its own, let the queue admit more tasks.\n`;
  const rows = ideas.map(({ text, tasks }) => [`  ${text}`, `${tasks} ${tasks === 1 ? 'task' : 'tasks'}`]);
  return `${head}\nChanges that would let the queue admit more tasks (simulated with the queue controller)\n${formatTable(rows)}`;
}
