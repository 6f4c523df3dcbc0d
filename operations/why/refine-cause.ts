/** Adds to a cause what no object's status shows: the program's log, and a simulation of the scheduler. Pure functions. */
import { isKind } from '../../api/kinds/health/related.ts';
import { defaultScheduler } from '../../api/kinds/names.ts';
import { Service, Task } from '../../api/kinds/resources.ts';
import { containerTotals, taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { hasTaskResources } from '../../api/kinds/tasks/task-resources.ts';
import { formatAmount } from '../../api/meta/quantity.ts';
import type { Cause } from './causes/finding.ts';
import { Remedies, sharedAmountRemedy, templateRemedies } from './causes/remedies.ts';
import { hostPortAdvice } from './causes/scheduling.ts';
import { privateAddressCause } from './causes/services.ts';
import { programFailures } from './causes/tasks.ts';
import type { Trace } from './causes/trace.ts';
import type { Details } from './details.ts';
import type { Remedy } from './diagnosis.ts';
import { excerptOf, isDeniedPort } from './log-errors.ts';
import type { ObjectGraph } from './object-graph.ts';
import type { PendingTaskExplanation } from './task-why.ts';

export function refineCause(
  { chain, cause }: Trace,
  details: readonly Details[],
  graph: ObjectGraph,
): Cause | undefined {
  const root = chain.at(-1)!;
  if (!cause && isKind(chain[0]!, Service)) return privateAddressCause(chain[0], graph);
  if (!isKind(root, Task)) return cause;
  const pending = details.find((each) => each.type === 'PendingTask');
  if (pending?.task === root) return withSimulation(cause, pending, graph);
  if (!cause || !programFailures.includes(cause.reason)) return cause;
  const log = excerptOf(graph.logOf(root));
  if (log.length === 0) return { ...cause, inspect: new Remedies(root, graph).describe() };
  if (root.spec.hostNetwork !== false && log.some(isDeniedPort))
    return {
      ...cause,
      isSymptom: false,
      message: `${cause.message}; its log says that it may not listen on a port: the task uses the network of node ${root.spec.nodeName}, where ports below 1024 need the machine's root user; use a higher port, or run 'sudo sysctl net.ipv4.ip_unprivileged_port_start=80' there`,
    };
  // Look for a port conflict in the log, because the scheduler cannot prevent one on a port that is not declared.
  if (
    root.spec.hostNetwork === false ||
    !log.some((line) => /address (already )?in use|EADDRINUSE/i.test(line))
  )
    return cause;
  const advice = hostPortAdvice(root, graph);
  return {
    ...cause,
    ...advice,
    isSymptom: false,
    message: `${cause.message}; its log says that a port is in use, and ${advice.message}`,
  };
}

function withSimulation(
  cause: Cause | undefined,
  pending: PendingTaskExplanation,
  graph: ObjectGraph,
): Cause {
  const { task, answer, message = answer.fits ? '' : answer.explanation.message } = pending;
  const recorded = task.status.pending?.message;
  // Use the simulation's message, because the scheduler does not update the amounts in the one that it recorded.
  if (cause && recorded)
    return {
      ...cause,
      message: cause.message.replace(recorded, () => message),
      fix: cause.fix ?? smallerRequests(pending, graph),
    };
  const { schedulerName, schedulingGates = [] } = task.spec;
  const isIgnored = schedulerName !== defaultScheduler && schedulingGates.length === 0;
  return {
    reason: 'NotScheduled',
    message: `task ${task.metadata.name} is not scheduled: ${message}`,
    fix: isIgnored
      ? templateRemedies(task, graph)?.replace(/\/schedulerName$/, schedulerName, defaultScheduler)
      : undefined,
    inspect: new Remedies(task, graph).describe(),
  };
}

function smallerRequests({ task, answer }: PendingTaskExplanation, graph: ObjectGraph): Remedy | undefined {
  const { containers, initContainers = [], resources } = task.spec;
  const isShared = hasTaskResources(task.spec);
  if (answer.fits || (containers.length + initContainers.length > 1 && !isShared)) return undefined;
  const idea = answer.counterfactuals.find(({ kinds }) => kinds.join() === 'request');
  const smaller = idea?.assumptions[0]?.task?.(task);
  if (!idea || !smaller) return undefined;
  const before = taskRequests({ containers, initContainers, resources });
  const changed = Object.entries(taskRequests({ containers: smaller.spec.containers })).filter(
    ([name, amount]) => amount !== before[name],
  );
  // Suggest only CPU and memory, because the request of any other resource must equal its limit.
  if (changed.some(([name]) => name !== 'cpu' && name !== 'memory')) return undefined;
  if (isShared) {
    const [[resource = '', lower = 0] = [], ...others] = changed;
    // The task must still request as much as its containers do.
    if (others.length > 0 || lower < (containerTotals(task.spec, 'requests')[resource] ?? 0))
      return undefined;
    return sharedAmountRemedy(task, graph, {
      part: 'requests',
      resource,
      amount: formatAmount(resource, lower),
    });
  }
  const amounts = changed.map(([name, amount]) => `${name}=${formatAmount(name, amount)}`).join();
  return templateRemedies(task, graph)?.run(
    `Request at most what is free on node ${idea.node}`,
    'set resources',
    '--requests',
    amounts,
  );
}
