/**
 * Sends a framework's calls to the Mesos master sequentially, and tracks its offers and tasks.
 *
 * Invariant: an offer is accepted or declined at most once.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { SchedulerCall, TaskStatus } from '../mesos/messages.ts';
import type { FrameworkActions } from './framework-options.ts';
import type { MasterConnection } from './master-connection.ts';
import type { Offer } from './offer.ts';
import { type TaskLaunch, taskInfoOf } from './task-launch.ts';

export interface CallsOptions {
  id: string | undefined;
  onError: (error: unknown) => void;
  /**
   * Lets a Mesos framework's pending event handlers complete before the framework shuts down. The shutdown
   * calls this function first, and waits for its promise before it sends TEARDOWN to the Mesos master.
   */
  onFinish: () => Promise<void>;
  /** Called after the TEARDOWN call has been sent to the master. */
  onFinished: () => void;
}

/**
 * Implements the FrameworkActions interface. The methods are arrow functions, so they still work when a
 * program destructures them from the object.
 */
export class FrameworkCalls implements FrameworkActions {
  id: string;
  readonly #options: CallsOptions;
  #connection: MasterConnection | undefined;
  /** The IDs of outstanding offers that have not been accepted or declined. */
  readonly #offers = new Set<string>();
  /**
   * Maps the ID of each unfinished task to the task's node. A task is added when the framework launches it or
   * receives a status update for it.
   */
  readonly #tasks = new Map<string, string>();
  #sent: Promise<void> = Promise.resolve();
  #isOver = false;

  constructor(options: CallsOptions) {
    this.#options = options;
    this.id = options.id ?? '';
  }

  /**
   * Records a new connection to the master. Returns whether the framework was already registered before this
   * connection. If so, the framework may already have tasks.
   */
  registered(connection: MasterConnection, id: string): boolean {
    const isKnown = this.id !== '';
    this.#connection = connection;
    this.id = id;
    return isKnown;
  }

  disconnected(): void {
    this.#connection = undefined;
    this.#offers.clear();
  }

  offered(offers: readonly Offer[]): void {
    for (const { id } of offers) this.#offers.add(id);
  }

  rescinded(offerId: string): void {
    this.#offers.delete(offerId);
  }

  isOpen({ id }: Offer): boolean {
    return this.#offers.has(id);
  }

  trackStatus({ task_id, agent_id }: TaskStatus, hasEnded: boolean): void {
    if (hasEnded) this.#tasks.delete(task_id.value);
    else if (agent_id) this.#tasks.set(task_id.value, agent_id.value);
  }

  /**
   * Sends a RECONCILE call, which asks the Mesos master for the status of the given tasks. The list may
   * include tasks whose launch was interrupted. If the list is empty, the master reports every task that it
   * knows of for this framework.
   */
  reconcileTasks(tasks: Iterable<readonly [string, string]> = this.#tasks): void {
    const references = [...tasks].map(([id, node]) => ({
      task_id: { value: id },
      agent_id: { value: node },
    }));
    this.call({ type: 'RECONCILE', reconcile: { tasks: references } });
  }

  readonly launch = (offers: Offer | readonly Offer[], tasks: readonly TaskLaunch[]): void => {
    const node = [offers].flat()[0]?.node ?? '';
    // Convert the tasks to Mesos TaskInfo messages first. If a task is invalid, the conversion then throws
    // before the offers are marked as used.
    const task_infos = tasks.map((task) => taskInfoOf(task, node));
    const launched = tasks.map(({ id }) => [id, node] as const);
    for (const [id] of launched) this.#tasks.set(id, node);
    const offer_ids = this.#use(offers);
    const operations = [{ type: 'LAUNCH' as const, launch: { task_infos } }];
    this.#send({ type: 'ACCEPT', accept: { offer_ids, operations } }, () => {
      if (this.#connection) this.reconcileTasks(launched);
    });
  };

  readonly decline = (
    offers: Offer | readonly Offer[],
    { refuseSeconds }: { refuseSeconds?: number } = {},
  ): void => {
    const filters = refuseSeconds === undefined ? {} : { filters: { refuse_seconds: refuseSeconds } };
    this.call({ type: 'DECLINE', decline: { offer_ids: this.#use(offers), ...filters } });
  };

  readonly kill = (taskId: string): void => {
    const node = this.#tasks.get(taskId);
    const agent = node === undefined ? {} : { agent_id: { value: node } };
    this.call({ type: 'KILL', kill: { task_id: { value: taskId }, ...agent } });
  };

  readonly suppress = (): void => this.call({ type: 'SUPPRESS', suppress: {} });

  readonly revive = (): void => this.call({ type: 'REVIVE', revive: {} });

  readonly finish = (): void => {
    void this.#options.onFinish().then(() => {
      if (this.#connection) this.call({ type: 'TEARDOWN' });
      this.#isOver = true;
      this.#sent = this.#sent.then(this.#options.onFinished);
    });
  };

  readonly call = (call: SchedulerCall): void => this.#send(call, () => {});

  #send(call: SchedulerCall, failed: () => void): void {
    // After the framework has called `finish`, drop further calls to the Mesos master without an error. Such
    // calls are expected, because an event handler may still be responding to an offer.
    if (this.#isOver) return;
    this.#sent = this.#sent.then(async () => {
      try {
        if (!this.#connection)
          throw new ApiError(
            'ServiceUnavailable',
            `cannot send ${call.type}: not connected to a Mesos master`,
          );
        await this.#connection.call({ framework_id: { value: this.id }, ...call });
      } catch (error) {
        this.#options.onError(error);
        failed();
      }
    });
  }

  #use(offers: Offer | readonly Offer[]): { value: string }[] {
    const ids = [offers].flat().map(({ id }) => id);
    for (const id of ids) this.#offers.delete(id);
    return ids.map((value) => ({ value }));
  }
}
