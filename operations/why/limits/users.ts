/** Names who uses up something that tasks share. The report has only the tasks that the user may list. Pure functions. */
import { Task } from '../../../api/kinds/resources.ts';
import type { ListenerUse, NodeUser } from '../../../api/kinds/tasks/limit-report.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { sumBy } from '../../../lib/sum.ts';
import { workloadOf } from '../causes/remedies.ts';
import { idKey, idOf, type ObjectId, referenceTo } from '../diagnosis.ts';
import type { Observation } from './reading.ts';

export interface User {
  /** Such as `job/report`. */
  text: string;
  /** Unset if the user is not a task. */
  id?: ObjectId | undefined;
  amount: number;
  tasks: number;
}

/** Returns the workload that uses the most of a node's resource, if it has at least a quarter of `total`. */
export function mainUser(
  amountOf: (user: NodeUser) => number,
  total: number,
  observation: Observation,
): User | undefined {
  const [main] = summed(
    observation.report.node.users.map((user) => ({ ...userOf(user, observation), amount: amountOf(user) })),
  );
  return main && main.amount > 0 && main.amount >= total / 4 ? main : undefined;
}

/** Returns who holds the connections to a listener, the one with the most first. */
export function holdersOf({ peers }: ListenerUse, observation: Observation): User[] {
  const { task, report, graph } = observation;
  const owners = new Map<string | undefined, Pick<NodeUser, 'namespace' | 'name'>>(
    report.node.users.map((user) => [user.address, user]),
  );
  for (const { metadata, spec, status } of graph.list(Task, task))
    if (spec.hostNetwork === false && !isTerminal(status.phase))
      for (const address of status.addresses ?? [])
        owners.set(address, { namespace: metadata.namespace ?? '', name: metadata.name });
  return summed(
    peers.map(({ address, connections: amount }) => {
      const owner = owners.get(address);
      if (owner) return { ...userOf(owner, observation), amount };
      const isLocal = /^(127\.|::1$)/.test(address);
      const local = task.spec.hostNetwork === false ? 'the task itself' : 'its node';
      return { text: isLocal ? local : `address ${address}`, amount };
    }),
  );
}

function userOf(
  { namespace, name }: Pick<NodeUser, 'namespace' | 'name'>,
  { task, graph }: Observation,
): Pick<User, 'text' | 'id'> {
  const isNear = namespace === task.metadata.namespace;
  const found = isNear ? graph.get(Task, task, name) : undefined;
  const id = found
    ? idOf(workloadOf(found, graph))
    : { apiVersion: Task.apiVersion, kind: Task.kind, namespace, name };
  return { id, text: `${referenceTo(id)}${isNear ? '' : ` in namespace ${namespace}`}` };
}

function summed(users: readonly Omit<User, 'tasks'>[]): User[] {
  return [...Map.groupBy(users, ({ id, text }) => (id ? idKey(id) : text)).values()]
    .map((same) => ({ ...same[0]!, amount: sumBy(same, ({ amount }) => amount), tasks: same.length }))
    .sort((left, right) => right.amount - left.amount);
}
