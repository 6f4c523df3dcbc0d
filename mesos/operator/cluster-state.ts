/**
 * Builds a snapshot of the Mesos frameworks, agents, tasks and offers from the cluster's API objects. The v1
 * operator API and the legacy Mesos endpoints both read this snapshot.
 */
import { defaultMesosRole } from '../../api/kinds/jobs/job-labels.ts';
import type { Framework, Node, Queue, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts, sumAmounts } from '../../api/meta/quantity.ts';
import type { Range, TaskStatus } from '../../client/mesos/messages.ts';
import { getOrCreate } from '../../lib/maps.ts';
import type { OfferedResources } from '../allocator/offered-resources.ts';
import { reportsOf } from '../master/task-reports.ts';
import { addressOf } from '../node-message.ts';
import { isOffered, type NodeResources, nodeResourcesOf } from '../node-resources.ts';
import { type Member, originOf } from '../tasks/origin.ts';
import type { MasterView } from './master-view.ts';

export interface TaskState {
  member: Member;
  framework: string;
  agent: string;
  executor: string;
  role: string;
  /** The task's latest status. */
  status: TaskStatus;
  amounts: ResourceAmounts;
  ports: Range[];
  isOver: boolean;
  object: Task;
}

export interface AgentState {
  node: Node;
  room: NodeResources;
  offered: ResourceAmounts;
  /** The reserved resources on the agent by role, whether or not they are in use. */
  reserved: ReadonlyMap<string, ResourceAmounts>;
  /** The resources used by all tasks on the agent, including tasks that do not belong to a framework. */
  used: ResourceAmounts;
  /** Whether the agent's resources can be offered. */
  isActive: boolean;
}

export interface FrameworkState {
  framework: Framework;
  isConnected: boolean;
  tasks: TaskState[];
  offers: { id: string; offered: OfferedResources; hostname: string }[];
  used: ResourceAmounts;
  offered: ResourceAmounts;
}

export interface RoleState {
  name: string;
  queue: Queue | undefined;
  frameworks: string[];
  used: ResourceAmounts;
}

export interface ClusterState {
  frameworks: FrameworkState[];
  agents: AgentState[];
  tasks: TaskState[];
  /** The running custom executors. */
  executors: Task[];
  roles: RoleState[];
}

export function stateOf(master: MasterView): ClusterState {
  const { cluster, offers } = master.facts;
  const open = [...offers.open.values()].map((offer) => {
    const node = cluster.nodes.cache.get(offer.offered.node);
    return { ...offer, hostname: node ? addressOf(node).hostname : offer.offered.node };
  });
  const frameworks = cluster.frameworks.cache
    .list()
    .filter(master.canAccess)
    .map((framework): FrameworkState => {
      const { uid = '' } = framework.metadata;
      const tasks = cluster.tasksOf(framework).flatMap(tasksOf);
      const own = open.filter(({ offered }) => offered.framework === uid);
      return {
        framework,
        tasks,
        offers: own,
        isConnected: master.speakerOf(uid).session !== undefined,
        used: sumAmounts(tasks.filter(({ isOver }) => !isOver).map(({ amounts }) => amounts)),
        offered: sumAmounts(own.map(({ offered }) => offered.amounts)),
      };
    });
  const agents = cluster.nodes.cache.list().map((node): AgentState => {
    const { name } = node.metadata;
    const room = nodeResourcesOf(node, cluster.tasksOn(name), cluster.unusedReservedOn(name));
    const there = open.filter((offer) => offer.offered.node === node.metadata.name);
    const used: ResourceAmounts = {};
    for (const name in room.total) used[name] = room.total[name]! - room.free[name]!;
    return {
      node,
      room,
      used,
      reserved: cluster.reservedOn(name),
      offered: sumAmounts(there.map((offer) => offer.offered.amounts)),
      isActive: isOffered(node),
    };
  });
  const tasks = frameworks.flatMap((one) => one.tasks);
  const executors = frameworks
    .flatMap(({ framework }) => cluster.executorsOf(framework))
    .filter(({ status }) => !isTerminal(status.phase));
  return { frameworks, agents, tasks, executors, roles: rolesOf(frameworks, cluster.queues.cache.list()) };
}

/**
 * Converts a Gantry Task object to the Mesos tasks that it represents. Usually there is one. A Mesos task
 * group is stored as a single Task object with one container per member, and yields one Mesos task per
 * member.
 */
export function tasksOf(object: Task): TaskState[] {
  const origin = originOf(object);
  if (!origin) return [];
  const { framework, agent, role } = origin;
  const statuses = new Map(reportsOf(object).map((status) => [status.task_id.value, status]));
  return origin.tasks.flatMap((member): TaskState[] => {
    const status = statuses.get(member.id);
    if (!status) return [];
    const container = object.spec.containers.find(({ name }) => name === member.container);
    const ports = (container?.ports ?? []).flatMap(({ hostPort }) =>
      hostPort === undefined ? [] : [{ begin: hostPort, end: hostPort }],
    );
    const amounts = resourceAmounts(container?.resources?.requests);
    const executor = origin.executor ?? member.id;
    const isOver = isTerminal(object.status.phase);
    return [{ member, framework, agent, role, executor, status, amounts, ports, isOver, object }];
  });
}

/** Returns all roles: the default role, one per queue, and any others that frameworks use. */
function rolesOf(frameworks: readonly FrameworkState[], queues: readonly Queue[]): RoleState[] {
  const roles = new Map<string, RoleState>();
  const roleOf = (name: string): RoleState => {
    return getOrCreate(roles, name, () => ({ name, queue: undefined, frameworks: [], used: {} }));
  };
  roleOf(defaultMesosRole);
  for (const queue of queues) roleOf(queue.metadata.name).queue = queue;
  for (const { framework, tasks } of frameworks) {
    for (const role of framework.spec.roles) roleOf(role).frameworks.push(framework.metadata.uid ?? '');
    for (const { role, amounts, isOver } of tasks) if (!isOver) addAmounts(roleOf(role).used, amounts);
  }
  return [...roles.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
}
