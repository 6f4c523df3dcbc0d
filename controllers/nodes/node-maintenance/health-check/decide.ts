/** Decides which nodes a NodeHealthCheck cordons and uncordons. Pure functions. */
import type { CordonedNode } from '../../../../api/kinds/maintenance/node-health-check.ts';
import { selectedNodes } from '../../../../api/kinds/maintenance/round.ts';
import type { Node, NodeHealthCheck, Task } from '../../../../api/kinds/resources.ts';
import { isServing, whyNotRunning } from '../../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, type NewCondition, withCondition } from '../../../../api/meta/conditions.ts';
import type { Write } from '../../../../client/client.ts';
import { durationMs } from '../../../../lib/duration.ts';
import { resolveCount } from '../../../../lib/percent.ts';
import { waitStart } from '../../../toolkit/wait-start.ts';
import { cordon, isCordonedBy, uncordon } from '../cordons.ts';
import { listSome } from '../status.ts';

export interface HealthInput {
  nodes: ReadonlyMap<string, Node>;
  /** The task that runs the command on each node. */
  tasks: ReadonlyMap<string | undefined, Task>;
  /** Why the PerNode job that runs the command could not be created. */
  jobProblem: string | undefined;
  inMaintenance: ReadonlyMap<string, string>;
  nowMs: number;
}

export interface HealthDecision {
  status: NodeHealthCheck['status'];
  /** The writes that must be stored in one transaction with the status. */
  writes: Write[];
}

interface CheckResult {
  name: string;
  /** A node is `failing` until it has failed for long enough to be `unhealthy`. */
  state: 'passing' | 'failing' | 'unhealthy' | 'unknown';
  message: string;
}

/** A transaction has at most 100 writes. */
const maxWrites = 90;

export function decideHealth(check: NodeHealthCheck, input: HealthInput): HealthDecision {
  const selected = check.metadata.deletionTimestamp
    ? []
    : selectedNodes(check.spec, [...input.nodes.values()]);
  const results = selected.map((node) => resultOf(node, check, input));
  const { cordoned, writes } = recover(check, results, input);
  const limit = resolveCount(check.spec.maxCordoned, selected.length, 'up');
  const unhealthy = results.filter(({ state }) => state === 'unhealthy');
  const schedulable = unhealthy.filter(({ name }) => !input.nodes.get(name)!.spec.unschedulable);
  const room = Math.max(0, limit - cordoned.length);
  for (const { name, message } of schedulable.slice(0, Math.min(room, maxWrites - writes.length))) {
    cordoned.push({ name, message });
    writes.push(cordon(input.nodes.get(name)!, check));
  }
  const condition = { type: 'Healthy', ...summarize(results, cordoned, schedulable.slice(room)) };
  const conditions = withCondition(check.status.conditions, condition, input.nowMs);
  return { status: { total: selected.length, unhealthy: unhealthy.length, cordoned, conditions }, writes };
}

function resultOf(
  node: Node,
  { spec }: NodeHealthCheck,
  { tasks, jobProblem, nowMs }: HealthInput,
): CheckResult {
  const { name } = node.metadata;
  const failures = (node.status.conditions ?? [])
    .filter((one) =>
      spec.unhealthyConditions?.some(({ type, status }) => type === one.type && status === one.status),
    )
    .map(({ type, status, lastTransitionTime }) => ({
      message: `${type} is ${status}`,
      sinceMs: msOf(lastTransitionTime),
    }));
  const task = tasks.get(name);
  const running = task?.status.phase === 'Running' && task.status.containerStatuses?.[0]?.state.running;
  if (running && !isServing(task))
    failures.push({
      message: `the command fails (see 'gantry why -n ${task.metadata.namespace} task/${task.metadata.name}')`,
      sinceMs: Math.max(
        msOf(running.startedAt),
        msOf(conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime),
      ),
    });
  const [oldest] = failures.sort((left, right) => left.sinceMs - right.sinceMs);
  if (oldest) {
    const state = nowMs - oldest.sinceMs >= durationMs(spec.unhealthyAfter)! ? 'unhealthy' : 'failing';
    return { name, state, message: oldest.message };
  }
  if (!spec.command || running) return { name, state: 'passing', message: '' };
  const why = jobProblem ?? (task && whyNotRunning(task.status));
  return { name, state: 'unknown', message: `the command is not running${why ? `: ${why}` : ''}` };
}

const msOf = (time = ''): number => Date.parse(time) || 0;

/** Uncordons the nodes that have recovered or are no longer selected, and returns those that stay cordoned. */
function recover(
  check: NodeHealthCheck,
  results: readonly CheckResult[],
  { nodes, inMaintenance, nowMs }: HealthInput,
): { cordoned: CordonedNode[]; writes: Write[] } {
  const writes: Write[] = [];
  const cordoned: CordonedNode[] = [];
  for (const { name, message, healthySince: stored } of check.status.cordoned ?? []) {
    const node = nodes.get(name);
    if (!node || !isCordonedBy(node, check)) continue;
    const result = results.find((one) => one.name === name);
    const passes = result?.state === 'passing';
    const healthySince = waitStart(stored, nowMs);
    const isDue = !result || (passes && nowMs - msOf(healthySince) >= durationMs(check.spec.healthyAfter)!);
    if (isDue && !inMaintenance.has(name) && writes.length < maxWrites) writes.push(uncordon(node));
    else cordoned.push({ name, message, ...(passes ? { healthySince } : {}) });
  }
  return { cordoned, writes };
}

function summarize(
  results: readonly CheckResult[],
  cordoned: readonly CordonedNode[],
  overLimit: readonly CheckResult[],
): Omit<NewCondition, 'type'> {
  const list = (nodes: readonly CordonedNode[]): string =>
    listSome(nodes.map(({ name, message }) => `node ${name}: ${message}`));
  const unhealthy = results.filter(({ state }) => state === 'unhealthy');
  const unknown = results.filter(({ state }) => state === 'unknown');
  if (overLimit.length > 0)
    return {
      status: 'False',
      reason: 'LimitReached',
      message: `spec.maxCordoned is reached, so these unhealthy nodes stay schedulable: ${list(overLimit)}`,
    };
  if (unhealthy.length > 0) return { status: 'False', reason: 'NodesUnhealthy', message: list(unhealthy) };
  if (unknown.length > 0) return { status: 'Unknown', reason: 'NotRunning', message: list(unknown) };
  if (cordoned.length > 0)
    return {
      status: 'False',
      reason: 'Recovering',
      message: `these nodes stay cordoned until they have passed for spec.healthyAfter and are not in maintenance: ${listSome(cordoned.map(({ name }) => name))}`,
    };
  if (results.length === 0)
    return { status: 'Unknown', reason: 'NoNodes', message: 'spec.nodeSelector matches no node' };
  return { status: 'True', reason: 'Healthy', message: 'no node is unhealthy' };
}
