/** The cell as the API server has it now, for the questions of `why`, `plan` and `plan drain`. */
import { defaultScheduler, systemNamespace } from '../api/kinds/names.ts';
import {
  Job,
  Lease,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  PriorityClass,
  type Resource,
  StorageClass,
  Task,
} from '../api/kinds/resources.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../api/meta/api-error.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Client } from '../client/client.ts';
import type { Output } from '../lib/terminal/output.ts';
import type { CellClaims } from '../scheduler/cell-objects.ts';
import type { Profile } from '../scheduler/core/profile.ts';
import {
  chooseProfile,
  type ProfileFlags,
  type ProfileSettings,
  profileOf,
} from '../scheduler/profile-choice.ts';
import { leaseNameOf, profileAnnotation } from '../scheduler/scheduler.ts';

export interface LiveCell {
  nodes: Node[];
  tasks: Task[];
  namespaces: Namespace[];
  jobs: Job[];
  podBudgets: PodDisruptionBudget[];
  claims: CellClaims;
  priorityClasses: PriorityClass[];
}

export async function readLiveCell(client: Client): Promise<LiveCell> {
  const [nodes, tasks, namespaces, jobs, podBudgets, classes, claims] = await Promise.all([
    client.list(Node),
    client.list(Task),
    client.list(Namespace),
    client.list(Job),
    client.list(PodDisruptionBudget),
    client.list(PriorityClass),
    readClaims(client),
  ]);
  return {
    nodes: nodes.items,
    tasks: tasks.items,
    namespaces: namespaces.items,
    jobs: jobs.items,
    podBudgets: podBudgets.items,
    claims,
    priorityClasses: classes.items,
  };
}

/** What a user with permissions in only these namespaces can read: no nodes, and nothing else that is cluster-scoped. */
export async function readNamespaces(client: Client, namespaces: readonly string[]): Promise<LiveCell> {
  const listIn = async <T extends KubeObject>(resource: Resource<T>): Promise<T[]> => {
    const lists = await Promise.all(namespaces.map((namespace) => client.list(resource, { namespace })));
    return lists.flatMap(({ items }) => items);
  };
  const [tasks, jobs, own] = await Promise.all([
    listIn(Task),
    listIn(Job),
    Promise.all(namespaces.map((name) => client.get(Namespace, { name }))),
  ]);
  const claims = { claims: [], volumes: [], classes: [] };
  return { nodes: [], tasks, namespaces: own, jobs, podBudgets: [], claims, priorityClasses: [] };
}

/** Undefined for those who may not read all of it; says so on `output`. */
export function ifReadable<T>(answer: Promise<T>, output: Pick<Output, 'err'>): Promise<T | undefined> {
  return answer.catch((error: unknown) => {
    if (!hasReason(error, 'Forbidden')) throw error;
    output.err(`warning: what would help cannot be tried out: ${error.message}\n`);
    return undefined;
  });
}

/**
 * As the flags say; else what the scheduler of that name runs with, as far as its lease tells. Says on `output` what is
 * missing, and which plugins fail from now on.
 */
export async function profileOfScheduler(
  client: Client,
  { profile: named, schedulerName = defaultScheduler }: ProfileFlags & { schedulerName?: string },
  output: Pick<Output, 'err'>,
): Promise<Profile> {
  const { plugins, ...settings } = named === undefined ? await settingsOf(client, schedulerName) : {};
  if (plugins !== undefined)
    output.err(
      `warning: ${schedulerName} has plugins of its own (${plugins}); to ask them too, give its --profile FILE\n`,
    );
  const { profile, userPlugins } =
    named === undefined ? await profileOf(settings) : await chooseProfile({ profile: named });
  userPlugins?.onFailure(({ plugin, message }) =>
    output.err(`warning: plugin ${plugin} failed and has no say: ${message}\n`),
  );
  return profile;
}

async function settingsOf(client: Client, schedulerName: string): Promise<ProfileSettings> {
  const key = { namespace: systemNamespace, name: leaseNameOf(schedulerName) };
  try {
    const { metadata } = await client.get(Lease, key);
    return JSON.parse(metadata.annotations?.[profileAnnotation] ?? '{}') as ProfileSettings;
  } catch (error) {
    // Not everybody may read leases.
    if (hasReason(error, 'NotFound', 'Forbidden')) return {};
    throw error;
  }
}

async function readClaims(client: Client): Promise<CellClaims> {
  const [claims, volumes, classes] = await Promise.all([
    client.list(PersistentVolumeClaim),
    client.list(PersistentVolume),
    client.list(StorageClass),
  ]);
  return { claims: claims.items, volumes: volumes.items, classes: classes.items };
}

/** Those that wait for a node. */
export function waitingTasks(tasks: readonly Task[]): Task[] {
  return tasks.filter(
    ({ metadata, spec, status }) =>
      spec.nodeName === undefined && !isTerminal(status.phase) && !metadata.deletionTimestamp,
  );
}
