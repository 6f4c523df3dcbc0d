/** Explains to the owners of Ingresses why a proxy does not run. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import { whyNotRunning } from '../../../api/kinds/tasks/task-phase.ts';
import { missingProxyMessage } from './proxy-job.ts';

/**
 * Never quotes the status of a proxy that has exited. Its messages can hold the end of the proxy's log, which has the
 * requests of all namespaces (R12).
 */
export function proxyProblem({ metadata, status }: Task): string | undefined {
  const why = whyNotRunning(status);
  const exits = (status.containerStatuses ?? []).flatMap(
    ({ state, lastState }) => state.terminated ?? lastState?.terminated ?? [],
  );
  const [exit] = exits;
  if (why === undefined || !exit) return why;
  if (status.phase === 'Unknown') return 'the node is unreachable';
  if (exits.some(({ message }) => message?.trim() === missingProxyMessage)) return missingProxyMessage;
  return `it stopped (${exit.reason}, exit code ${exit.exitCode}), which an administrator can examine with 'gantry why task/${metadata.name} -n ${metadata.namespace}'`;
}
