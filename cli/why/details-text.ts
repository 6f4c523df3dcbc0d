/** Formats the details of a diagnosis, which depend on the object's kind. */
import { counted } from '../../lib/plural.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { Details } from '../../operations/why/details.ts';
import type { IngressExplanation } from '../../operations/why/ingress-why.ts';
import type { PoolExplanation } from '../../operations/why/pool-why.ts';
import type { QueueExplanation } from '../../operations/why/queue-why.ts';
import type { ReservationExplanation } from '../../operations/why/reservation-why.ts';
import { machineRows } from '../describe/node-pool.ts';
import { boundTaskText, pendingTaskText } from './task-text.ts';
import { workflowSourceText, workflowText } from './workflow-text.ts';

/** Omits the facts that `cause`, the cause line of the diagnosis, already contains. */
export function detailsText(explanation: Details, cause: string, nowMs: number): string {
  switch (explanation.type) {
    case 'Autoscaler':
      return `${explanation.message.join('\n  ')}\n`;
    // Print nothing for these two, because the diagnosis already shows them as its cause or health.
    case 'ReplicaFailure':
    case 'TaskStatus':
      return '';
    case 'JobScale':
      return `job ${explanation.job} has ${explanation.message.join('\n  ')}\n`;
    case 'GroupRestart':
      return `job ${explanation.job} ${explanation.message.join('\n  ')}\n`;
    case 'TaskSize':
      return `size of job ${explanation.job}: ${explanation.message}\n`;
    case 'Ingress':
      return ingressText(explanation, cause);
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
    case 'BoundTask':
      return boundTaskText(explanation);
    case 'PendingTask':
      return pendingTaskText(explanation, cause);
  }
}

function ingressText({ ingress, addresses, backends, problems }: IngressExplanation, cause: string): string {
  const state = addresses.length > 0 ? `is at ${addresses.join(', ')}` : 'has no address';
  const ready = backends === undefined ? '' : `; ready backends: ${backends}`;
  const others = problems.filter(
    (problem) => !problem.startsWith('NoEndpoints') && !cause.includes(problem.replace(/^\w+: /, '')),
  );
  return `${[`ingress ${ingress} ${state}${ready}`, ...others].join('\n  ')}\n`;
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
  const rows = ideas.map(({ text, tasks }) => [`  ${text}`, counted(tasks, 'task')]);
  return `${head}\nChanges that would let the queue admit more tasks (simulated with the queue controller)\n${formatTable(rows)}`;
}
