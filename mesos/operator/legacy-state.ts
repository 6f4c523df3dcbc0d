/**
 * Pure functions that format cluster state for the legacy Mesos endpoints, which dashboards and service
 * discovery tools read.
 */
import { addAmounts } from '../../api/meta/quantity.ts';
import { scalarsOf } from '../../client/mesos/amounts.ts';
import type { Range } from '../../client/mesos/messages.ts';
import { addressOf } from '../node-message.ts';
import { formatPortRanges } from '../port-ranges.ts';
import { withoutReservations } from '../reservations/reserved-resources.ts';
import type { AgentState, ClusterState, FrameworkState, TaskState } from './cluster-state.ts';
import { mesosVersion } from './master-info.ts';

type Json = Record<string, unknown>;

/**
 * Formats resource amounts as a JSON object that is keyed by Mesos resource name. `cpus`, `mem`, `disk` and
 * `gpus` are included even if they are zero.
 */
export function resourcesJson(amounts: Record<string, number>, ports: readonly Range[] = []): Json {
  const scalars = scalarsOf(amounts).map(({ name, scalar }) => [name, scalar?.value]);
  const none = { disk: 0, mem: 0, gpus: 0, cpus: 0 };
  return {
    ...none,
    ...Object.fromEntries(scalars),
    ...(ports.length > 0 ? { ports: `[${formatPortRanges(ports)}]` } : {}),
  };
}

export function agentJson({ node, room, used, offered, reserved, isActive }: AgentState): Json {
  const { hostname, ip, port } = addressOf(node);
  const { name, labels = {}, creationTimestamp } = node.metadata;
  const total = resourcesJson(room.total, room.ports);
  const free = { ...room.total };
  for (const amounts of reserved.values()) addAmounts(free, withoutReservations(amounts), -1);
  return {
    id: name,
    hostname,
    port,
    attributes: labels,
    pid: `slave(1)@${ip}:${port}`,
    registered_time: secondsOf(creationTimestamp),
    resources: total,
    used_resources: resourcesJson(used),
    offered_resources: resourcesJson(offered),
    reserved_resources: Object.fromEntries(
      [...reserved].map(([role, amounts]) => [role, resourcesJson(withoutReservations(amounts))]),
    ),
    unreserved_resources: resourcesJson(free, room.ports),
    active: isActive,
    deactivated: node.spec.unschedulable === true,
    version: mesosVersion,
    capabilities: ['MULTI_ROLE', 'HIERARCHICAL_ROLE'],
  };
}

export function taskJson({ member, framework, agent, executor, status, role, ...rest }: TaskState): Json {
  const { state, timestamp = 0, labels, container_status, healthy } = status;
  const fields = {
    state,
    timestamp,
    ...(labels ? { labels: labels.labels } : {}),
    ...(container_status ? { container_status } : {}),
    ...(healthy === undefined ? {} : { healthy }),
  };
  return {
    id: member.id,
    name: member.name,
    framework_id: framework,
    executor_id: executor === member.id ? '' : executor,
    slave_id: agent,
    state,
    resources: resourcesJson(rest.amounts, rest.ports),
    role,
    statuses: [fields],
    labels: member.labels?.labels ?? [],
    ...(member.discovery ? { discovery: member.discovery } : {}),
  };
}

/** Returns the JSON summary of a Mesos framework. The summary omits the framework's tasks. */
export function frameworkSummary(state: FrameworkState): Json {
  const { framework, isConnected, used, offered } = state;
  const { metadata, spec } = framework;
  return {
    id: metadata.uid,
    name: metadata.name,
    hostname: spec.hostname ?? '',
    webui_url: spec.webUrl ?? '',
    active: isConnected,
    connected: isConnected,
    recovered: false,
    capabilities: spec.capabilities,
    used_resources: resourcesJson(used),
    offered_resources: resourcesJson(offered),
  };
}

export function frameworkJson(state: FrameworkState): Json {
  const { framework, tasks, offers, used } = state;
  const { spec, status } = framework;
  const [role] = spec.roles;
  return {
    ...frameworkSummary(state),
    pid: `scheduler@${spec.hostname ?? ''}`,
    user: spec.user ?? '',
    principal: spec.principal ?? '',
    failover_timeout: spec.failoverTimeoutSeconds,
    checkpoint: true,
    registered_time: secondsOf(status.registeredTime),
    reregistered_time: secondsOf(status.reregisteredTime),
    unregistered_time: status.connected ? 0 : secondsOf(status.disconnectedTime),
    ...(spec.capabilities.includes('MULTI_ROLE') ? { roles: spec.roles } : { role }),
    resources: resourcesJson(used),
    tasks: tasks.filter(({ isOver }) => !isOver).map(taskJson),
    completed_tasks: tasks.filter(({ isOver }) => isOver).map(taskJson),
    unreachable_tasks: [],
    executors: [],
    offers: offers.map(({ id, offered }) => ({
      id,
      framework_id: offered.framework,
      slave_id: offered.node,
      resources: resourcesJson(offered.amounts, offered.ports),
    })),
  };
}

export function rolesJson({ roles }: ClusterState): Json[] {
  return roles.map(({ name, queue, frameworks, used }) => ({
    name,
    weight: queue?.spec.weight ?? 1,
    frameworks,
    resources: resourcesJson(used),
  }));
}

/** Counts tasks by state, as `/state-summary` reports them. */
export function taskCounts(tasks: readonly TaskState[]): Json {
  const counts: Record<string, number> = {};
  for (const state of countedStates) counts[state] = 0;
  for (const { status } of tasks) counts[status.state] = (counts[status.state] ?? 0) + 1;
  return counts;
}

const countedStates = [
  'TASK_STAGING',
  'TASK_STARTING',
  'TASK_RUNNING',
  'TASK_KILLING',
  'TASK_FINISHED',
  'TASK_KILLED',
  'TASK_FAILED',
  'TASK_LOST',
  'TASK_ERROR',
  'TASK_UNREACHABLE',
];

function secondsOf(time: string | undefined): number {
  return time === undefined ? 0 : Date.parse(time) / 1000;
}
