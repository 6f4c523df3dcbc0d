/**
 * The master's view of the cluster: informer caches, overlaid with the master's own writes that the watch has
 * not delivered yet. Standby masters also run the informers, so that failover is immediate.
 */
import { Framework, Node, Queue, Reservation, Task } from '../../api/kinds/resources.ts';
import { nodeIndexKeys } from '../../api/kinds/tasks/tasks-by-node.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import { Informer } from '../../client/informer.ts';
import { type IndexFunction, ObjectCache, type ObjectReader } from '../../client/object-cache.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { storedReservationOf, unusedReservedResources } from '../reservations/stored-reservation.ts';
import { originOf } from '../tasks/origin.ts';
import { trustedReservation, trustedTask } from './trusted-objects.ts';

export interface ClusterCacheOptions {
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  /**
   * The namespace in which the Mesos master stores its Framework objects, and the tasks and Reservations of
   * those frameworks.
   */
  namespace: string;
}

const byNode = 'node';
const byUid = 'uid';
const byMesosId = 'mesosId';
const byExecutorOf = 'executorOf';
const indexes: Readonly<Record<string, IndexFunction<Task>>> = {
  [byNode]: nodeIndexKeys,
  [byMesosId]: mesosIds,
  [byExecutorOf]: (task) =>
    task.spec.executorOf && originOf(task) ? [everyone, controllerOf(task)?.uid ?? ''] : [],
};
/**
 * Each Mesos executor is represented by a Task object. The cache indexes these objects by framework, and also
 * under this key, so that one lookup finds the executors of all frameworks.
 */
const everyone = '*';

export class ClusterCache {
  readonly namespace: string;
  readonly frameworks: Informer<Framework>;
  readonly tasks: Informer<Task>;
  readonly nodes: Informer<Node>;
  readonly queues: Informer<Queue>;
  readonly reservations: Informer<Reservation>;
  /**
   * The tasks that this master has written to the API server, but has not yet received back through its
   * watch.
   */
  readonly #written = new ObjectCache<Task>();

  constructor({ namespace, ...options }: ClusterCacheOptions) {
    this.namespace = namespace;
    this.frameworks = new Informer({ ...options, resource: Framework, scope: { namespace } });
    this.tasks = new Informer({
      ...options,
      resource: Task,
      transform: (task) => trustedTask(task, namespace),
    });
    this.nodes = new Informer({ ...options, resource: Node });
    this.queues = new Informer({ ...options, resource: Queue });
    this.reservations = new Informer({
      ...options,
      resource: Reservation,
      transform: (reservation) => trustedReservation(reservation, namespace),
    });
    this.reservations.addIndex(byNode, (reservation) =>
      [storedReservationOf(reservation)?.agent ?? []].flat(),
    );
    this.frameworks.addIndex(byUid, ({ metadata }) => [metadata.uid ?? '']);
    for (const [name, valuesOf] of Object.entries(indexes)) {
      this.tasks.addIndex(name, valuesOf);
      this.#written.addIndex(name, valuesOf);
    }
    this.tasks.onChange(({ type, object }) => {
      const written = this.#written.get(keyOf(object));
      if (written && (type === 'deleted' || isAsNew(object, written))) this.#written.remove(keyOf(object));
    });
  }

  start(): void {
    for (const informer of this.#informers) informer.start();
  }

  async whenSynced(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.whenSynced()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.stop()));
  }

  /** Records a task that was just written, so that reads return it before the watch delivers it. */
  wrote(task: Task): void {
    const seen = this.tasks.cache.get(keyOf(task));
    if (!seen || !isAsNew(seen, task)) this.#written.set(task);
  }

  framework(uid: string): Framework | undefined {
    return this.frameworks.cache.by(byUid, uid)[0];
  }

  tasksOn(node: string): Task[] {
    return this.#find((tasks) => tasks.by(byNode, node));
  }

  /** Returns the reserved resources on a node by role, whether or not they are in use. */
  reservedOn(node: string): ReadonlyMap<string, ResourceAmounts> {
    const kept = this.reservations.cache.by(byNode, node).flatMap((one) => storedReservationOf(one) ?? []);
    return new Map(kept.map(({ role, room }) => [role, room]));
  }

  /** Returns the resources on a node that are reserved but not used by any task. */
  unusedReservedOn(node: string): ResourceAmounts {
    const reservations = this.reservations.cache.by(byNode, node);
    return reservations.length === 0 ? {} : unusedReservedResources(reservations, this.tasksOn(node));
  }

  tasksOf(framework: Framework): Task[] {
    return this.#find((tasks) => tasks.ownedBy(framework));
  }

  /** Returns the tasks that run custom executors, for one framework or by default for all. */
  executorsOf(framework?: Framework): Task[] {
    return this.#find((tasks) => tasks.by(byExecutorOf, framework?.metadata.uid ?? everyone));
  }

  /** Looks up a task by its framework ID and Mesos task ID. */
  task(framework: string, taskId: string): Task | undefined {
    return this.#find((tasks) => tasks.by(byMesosId, mesosId(framework, taskId)))[0];
  }

  /**
   * Returns whether the object name `name` is already used by a Task from outside this framework. Such
   * collisions are possible because the object name joins the framework's name and the Mesos task ID. For
   * example, task `b-c` of framework `a` and task `c` of framework `a-b` get the same object name.
   */
  isNameTaken(framework: Framework, name: string): boolean {
    const key = `${this.namespace}/${name}`;
    const task = this.#written.get(key) ?? this.tasks.cache.get(key);
    return task !== undefined && controllerOf(task)?.uid !== framework.metadata.uid;
  }

  /**
   * Searches for tasks in two caches: the informer cache, and the tasks that the master itself has recently
   * written. If a task is in both, the master's own write takes precedence.
   */
  #find(search: (tasks: ObjectReader<Task>) => Task[]): Task[] {
    const seen = search(this.tasks.cache);
    if (this.#written.size === 0) return seen;
    return [...search(this.#written), ...seen.filter((task) => !this.#written.get(keyOf(task)))];
  }

  get #informers() {
    return [this.frameworks, this.tasks, this.nodes, this.queues, this.reservations] as const;
  }
}

/**
 * Returns whether a task from the watch (`seen`) is at least as recent as the version that this Mesos master
 * wrote (`written`). Comparing the UID and node name is enough, because a task is created only once and bound
 * to a node only once.
 */
function isAsNew(seen: Task, written: Task): boolean {
  return (
    seen.metadata.uid !== written.metadata.uid ||
    seen.spec.nodeName !== undefined ||
    written.spec.nodeName === undefined
  );
}

function mesosIds(task: Task): string[] {
  const origin = originOf(task);
  return origin ? origin.tasks.map(({ id }) => mesosId(origin.framework, id)) : [];
}

function mesosId(framework: string, taskId: string): string {
  return `${framework}/${taskId}`;
}
