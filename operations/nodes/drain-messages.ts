/** Describes the progress and result of a drain, in the same words for the CLI and the dashboard. */
import type { DrainForecast } from '../plan/loss-plan.ts';
import { claimsText, plannedMoveText } from '../plan/volume-moves.ts';
import { cordonMessage } from './cordon.ts';
import type { DrainEvent, DrainResult } from './drain.ts';

export interface DrainMessages {
  lines: string[];
  /** Set if `lines` holds warnings instead of progress messages. */
  isWarning?: true;
}

const namedAtMost = 10;

export function drainEventMessages(event: DrainEvent): DrainMessages {
  switch (event.type) {
    case 'cordoned':
      return { lines: [cordonMessage(event.result)] };
    case 'evicted':
      return { lines: [`${event.task} evicted (${event.band})`] };
    case 'deleted':
      return { lines: [`${event.task} deleted to meet the drain deadline (priority: ${event.band})`] };
    case 'replacing':
      return {
        lines: [`${event.task} (priority: ${event.band}) will terminate when its replacement is ready`],
      };
    case 'blocked':
      return { lines: [`${event.task} cannot be evicted yet: ${event.reason}`], isWarning: true };
    case 'moving':
      return { lines: [`${claimsText(event.claims)}: ${event.message}`] };
    case 'moved':
      return { lines: [`${claimsText(event.claims)} ${event.message}`] };
    case 'notMoved':
      return {
        lines: [`warning: ${claimsText(event.claims)} did not move: ${event.message}`],
        isWarning: true,
      };
    case 'forecast':
      return { lines: forecastLines(event.forecast), isWarning: true };
    case 'warning':
      return { lines: [`warning: ${event.message}`], isWarning: true };
  }
}

function forecastLines({ unplaceable, gaps, volumeMoves }: DrainForecast): string[] {
  const [moreTasks, moreJobs] = [unplaceable.length - namedAtMost, gaps.length - namedAtMost];
  return [
    ...volumeMoves.map(plannedMoveText),
    ...unplaceable.slice(0, namedAtMost).map(({ task, why }) => `${task} fits on no other node: ${why}`),
    ...(moreTasks > 0 ? [`${moreTasks} more tasks do not fit on any other node`] : []),
    ...gaps.slice(0, namedAtMost),
    ...(moreJobs > 0 ? [`${moreJobs} more jobs are affected in the same way`] : []),
  ];
}

export function drainedMessage({ node, remaining }: DrainResult): string {
  const rest = remaining.length > 0 ? `; tasks of PerNode jobs remain: ${remaining.join(', ')}` : '';
  return `node/${node} drained${rest}`;
}
