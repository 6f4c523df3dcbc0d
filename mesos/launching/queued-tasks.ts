/**
 * Creates the tasks of Mesos frameworks. If a task's Mesos role belongs to a quota queue, the task is created
 * in the same transaction that updates the queue's usage. The Mesos master and the queue controller therefore
 * cannot both grant the same quota.
 */
import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Queue, type Resource, Task } from '../../api/kinds/resources.ts';
import { maxQueueDepth, QueueTree } from '../../api/kinds/scheduling/queue-tree.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { ApiError, asApiError, hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts, resourceList } from '../../api/meta/quantity.ts';
import type { Client, Draft, Write } from '../../client/client.ts';
import { queueOf } from '../allocator/role-policy.ts';
import type { ClusterCache } from '../master/cluster-cache.ts';
import { originOf } from '../tasks/origin.ts';
import { createTasks } from './task-writes.ts';

/**
 * The maximum number of tasks that are created in one transaction. A transaction allows 100 writes, and some
 * of them are needed to update the Queue and its ancestors.
 */
const tasksPerWrite = 100 - maxQueueDepth;
/**
 * Tasks are created in a transaction that also updates their Queue object. This is the maximum number of
 * attempts if that update conflicts with another write. Conflicts are rare, because other writers update the
 * Queue only when they grant or release quota.
 */
const maxTries = 10;

interface PendingCreate {
  draft: Draft<Task>;
  resolve: (task: Task) => void;
  reject: (error: unknown) => void;
}

export class QueuedTasks {
  readonly #client: Client;
  readonly #cluster: ClusterCache;
  /**
   * The pending requests to create tasks, keyed by the name of the queue whose quota the task counts against.
   * A request waits here while an earlier transaction is still creating tasks for the same queue.
   */
  readonly #waiting = new Map<string, PendingCreate[]>();

  constructor({ client, cluster }: { client: Client; cluster: ClusterCache }) {
    this.#client = client;
    this.#cluster = cluster;
  }

  /**
   * Creates the tasks with as few API calls as possible. Returns, for each requested task, either the created
   * Task or the error.
   */
  async createAll(drafts: readonly Draft<Task>[]): Promise<(Task | ApiError)[]> {
    const queues = drafts.map((draft) => queueOf(originOf(draft)?.role ?? ''));
    const isCounted = queues.map((queue) => this.#cluster.queues.cache.get(queue) !== undefined);
    const counted = drafts.map((draft, at) =>
      isCounted[at] ? this.#create(draft, queues[at]!).catch(asApiError) : undefined,
    );
    const others = drafts.filter((_draft, at) => !isCounted[at]);
    const made = (await createTasks(this.#client, others)).values();
    return Promise.all(counted.map((task) => task ?? made.next().value!));
  }

  /**
   * Creates a task that counts against a queue. Rejects with Conflict if it would exceed the queue's limit.
   */
  #create(draft: Draft<Task>, queue: string): Promise<Task> {
    const labels = { ...draft.metadata.labels, [queueLabel]: queue };
    const counted = { ...draft, metadata: { ...draft.metadata, labels } };
    return new Promise((resolve, reject) => {
      const request = { draft: counted, resolve, reject };
      const waiting = this.#waiting.get(queue);
      if (waiting) waiting.push(request);
      else {
        this.#waiting.set(queue, [request]);
        void this.#createAll(queue);
      }
    });
  }

  async #createAll(queue: string): Promise<void> {
    for (;;) {
      const requests = this.#waiting.get(queue)?.splice(0, tasksPerWrite) ?? [];
      if (requests.length === 0) break;
      await this.#createTogether(queue, requests);
    }
    this.#waiting.delete(queue);
  }

  /**
   * Creates the tasks in one transaction. If that is rejected, retries each separately, so that one bad task
   * does not fail the rest.
   */
  async #createTogether(queue: string, requests: readonly PendingCreate[]): Promise<void> {
    try {
      const tasks = await this.#write(
        queue,
        requests.map(({ draft }) => draft),
      );
      for (const [at, { resolve }] of requests.entries()) resolve(tasks[at]!);
    } catch (error) {
      if (requests.length === 1 || hasReason(error, 'Timeout'))
        for (const { reject } of requests) reject(error);
      else for (const request of requests) await this.#createTogether(queue, [request]);
    }
  }

  async #write(name: string, drafts: readonly Draft<Task>[]): Promise<Task[]> {
    for (let tries = 1; ; tries++) {
      const lineage = withUse(await this.#treeAround(name), name, drafts);
      const writes: Write[] = [
        ...lineage.map(
          (object): Write => ({
            verb: 'update',
            resource: Queue as Resource<KubeObject>,
            object,
            subresource: 'status',
          }),
        ),
        ...drafts.map((draft): Write => ({ verb: 'create', resource: Task as Resource<KubeObject>, draft })),
      ];
      try {
        return (await this.#client.transact(writes)).slice(lineage.length) as Task[];
      } catch (error) {
        if (!hasReason(error, 'Conflict') || tries === maxTries) throw error;
      }
    }
  }

  /** Reads the queue, and all other queues if it is part of a hierarchy. */
  async #treeAround(name: string): Promise<QueueTree> {
    const queue = await this.#client.get(Queue, { name });
    const isAlone = queue.spec.parent === undefined && !queue.status.subtree;
    return new QueueTree(isAlone ? [queue] : (await this.#client.list(Queue)).items);
  }
}

/**
 * Returns copies of the queue, with the tasks' requests added to its usage, and of its ancestors. Each has its
 * counter incremented, so that a concurrent admission under the same limit conflicts. Throws ApiError Conflict
 * if the usage would exceed a limit.
 */
function withUse(tree: QueueTree, name: string, drafts: readonly Draft<Task>[]): Queue[] {
  const queue = tree.get(name);
  if (!queue || queue.metadata.deletionTimestamp !== undefined)
    throw new ApiError('Conflict', `queue ${name} is being deleted`);
  const problem = tree.problemOf(queue);
  if (problem) throw new ApiError('Conflict', `queue ${name} admits no tasks: ${problem.message}`);
  const added: ResourceAmounts = {};
  for (const draft of drafts) addAmounts(added, taskRequests(draft.spec as Task['spec']));
  return tree.lineageOf(queue).map((level) => {
    const { metadata, spec, status } = level;
    const [total, own, limit] = [
      tree.subtreeUsage(level),
      resourceAmounts(status.used),
      resourceAmounts(spec.limit),
    ];
    addAmounts(total, added);
    if (level === queue) addAmounts(own, added);
    const short = Object.keys(limit).find((resource) => (total[resource] ?? 0) > limit[resource]!);
    if (short !== undefined)
      throw new ApiError(
        'Conflict',
        `queue ${metadata.name} would exceed its ${short} limit of ${spec.limit[short]}`,
      );
    return { ...level, status: { ...status, used: resourceList(own), turn: (status.turn ?? 0) + 1 } };
  });
}
