/** Finds a node that has just been lost, before its lease expires and the objects' status shows that. Pure functions. */
import { nodeIdOf } from '../diagnosis.ts';
import type { PathContext, PathFinding } from './path-context.ts';

/** If no agent has responded, the API server or the user's own connection is more likely at fault. */
export function silentNodeFindings({ subject: { cause, tasks }, results }: PathContext): PathFinding[] {
  const silent = tasks.find((task) => results.isAgentSilent(task));
  if (cause || !silent || !tasks.some((task) => results.reportOf(task))) return [];
  const message = `node ${silent.spec.nodeName}, which runs task ${silent.metadata.name}, does not respond, while other nodes do`;
  return [
    {
      fault: {
        reason: 'NodeUnreachable',
        message,
        certainty: 'Suspected',
        at: silent,
        origin: nodeIdOf(silent),
      },
    },
  ];
}
