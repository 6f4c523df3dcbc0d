/** Pure functions that format cluster state as messages of the Mesos v1 operator API. */
import { resourceAmounts } from '../../api/meta/quantity.ts';
import { resourcesOf, scalarsOf } from '../../client/mesos/amounts.ts';
import type { Range, Resource } from '../../client/mesos/messages.ts';
import { frameworkInfo } from '../framework-message.ts';
import { addressOf, attributesOf } from '../node-message.ts';
import type { AgentState, ClusterState, FrameworkState, RoleState, TaskState } from './cluster-state.ts';
import { mesosVersion } from './master-info.ts';

type Message = Record<string, unknown>;

export function stateMessage(state: ClusterState): Message {
  return {
    get_tasks: tasksMessage(state),
    get_executors: executorsMessage(state),
    get_frameworks: frameworksMessage(state),
    get_agents: agentsMessage(state),
  };
}

export function tasksMessage({ tasks }: ClusterState): Message {
  return {
    pending_tasks: [],
    tasks: tasks.filter(({ isOver }) => !isOver).map(taskMessage),
    unreachable_tasks: [],
    completed_tasks: tasks.filter(({ isOver }) => isOver).map(taskMessage),
    orphan_tasks: [],
  };
}

export function taskMessage({ member, framework, agent, executor, status, ...rest }: TaskState): Message {
  return {
    name: member.name,
    task_id: { value: member.id },
    framework_id: { value: framework },
    executor_id: { value: executor },
    agent_id: { value: agent },
    state: status.state,
    resources: resourcesMessage(rest.amounts, rest.ports, rest.role),
    statuses: [status],
    status_update_state: status.state,
    ...(status.uuid === undefined ? {} : { status_update_uuid: status.uuid }),
    ...(member.labels ? { labels: member.labels } : {}),
    ...(member.discovery ? { discovery: member.discovery } : {}),
  };
}

/** Lists the custom executors. Built-in executors, which run one task each, are omitted. */
export function executorsMessage({ executors }: ClusterState): Message {
  return {
    executors: executors.map(({ spec }) => ({
      executor_info: JSON.parse(spec.executorOf?.info ?? '{}'),
      agent_id: { value: spec.nodeName ?? '' },
    })),
  };
}

export function frameworksMessage({ frameworks }: ClusterState): Message {
  return { frameworks: frameworks.map(frameworkMessage), completed_frameworks: [], recovered_frameworks: [] };
}

export function frameworkMessage(state: FrameworkState): Message {
  const { status } = state.framework;
  return {
    framework_info: frameworkInfo(state.framework),
    active: state.isConnected,
    connected: state.isConnected,
    recovered: false,
    ...timeMessage('registered_time', status.registeredTime),
    ...timeMessage('reregistered_time', status.reregisteredTime),
    ...(state.isConnected ? {} : timeMessage('unregistered_time', status.disconnectedTime)),
    offers: state.offers.map(({ id, offered, hostname }) => ({
      id: { value: id },
      framework_id: { value: offered.framework },
      agent_id: { value: offered.node },
      hostname,
      resources: resourcesMessage(offered.amounts, offered.ports, offered.role),
    })),
    inverse_offers: [],
    allocated_resources: resourcesMessage(state.used),
    offered_resources: resourcesMessage(state.offered),
  };
}

export function agentsMessage({ agents }: ClusterState): Message {
  return { agents: agents.map(agentMessage), recovered_agents: [] };
}

export function agentMessage({ node, room, used, offered, isActive }: AgentState): Message {
  const { metadata } = node;
  const { hostname, port } = addressOf(node);
  const total = resourcesMessage(room.total, room.ports);
  return {
    agent_info: {
      hostname,
      port,
      resources: total,
      attributes: attributesOf(node),
      id: { value: metadata.name },
    },
    active: isActive,
    deactivated: node.spec.unschedulable === true,
    version: mesosVersion,
    pid: `slave(1)@${hostname}:${port}`,
    ...timeMessage('registered_time', metadata.creationTimestamp),
    total_resources: total,
    allocated_resources: resourcesMessage(used),
    offered_resources: resourcesMessage(offered),
    capabilities: ['MULTI_ROLE', 'HIERARCHICAL_ROLE'].map((type) => ({ type })),
  };
}

export function rolesMessage({ roles }: ClusterState): Message {
  return {
    roles: roles.map(({ name, queue, frameworks, used }) => ({
      name,
      weight: queue?.spec.weight ?? 1,
      frameworks: frameworks.map((value) => ({ value })),
      resources: resourcesMessage(used),
    })),
  };
}

/** Returns the quota status, which lists the queues that have a guarantee or a limit. */
export function quotaMessage({ roles }: ClusterState): Message {
  const limited = roles.filter(({ queue }) =>
    [queue?.spec.guaranteed, queue?.spec.limit].some((amounts) => Object.keys(amounts ?? {}).length > 0),
  );
  const infos = limited.map(({ name, queue }) => ({
    role: name,
    guarantee: scalarsOf(resourceAmounts(queue?.spec.guaranteed)),
  }));
  return { status: { infos, configs: limited.map(quotaConfig) } };
}

function quotaConfig({ name, queue }: RoleState): Message {
  const valuesOf = (list: Record<string, string> | undefined): Message =>
    Object.fromEntries(
      scalarsOf(resourceAmounts(list)).map((resource) => [resource.name, { value: resource.scalar?.value }]),
    );
  return { role: name, guarantees: valuesOf(queue?.spec.guaranteed), limits: valuesOf(queue?.spec.limit) };
}

function resourcesMessage(
  amounts: Record<string, number>,
  ports: readonly Range[] = [],
  role = '*',
): Resource[] {
  return resourcesOf(amounts, ports).map((resource) => ({
    ...resource,
    role: '*',
    ...(role === '*' ? {} : { allocation_info: { role } }),
  }));
}

function timeMessage(name: string, time: string | undefined): Message {
  return time === undefined ? {} : { [name]: { nanoseconds: Date.parse(time) * 1e6 } };
}
