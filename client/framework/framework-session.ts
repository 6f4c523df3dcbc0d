/**
 * A running Mesos framework. It subscribes to the Mesos master and passes the master's events to the
 * framework's handlers. It then sends the calls that those handlers make to the master.
 *
 *   master ──events──▶ handlers ──▶ calls, in order ──▶ master
 *
 * Invariant: a status update is acknowledged only after its handler has returned. Offers that the offer
 * handler did not use are declined.
 */
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { systemClock } from '../../lib/clock.ts';
import { Loop } from '../../lib/loop.ts';
import { stderrLogger } from '../../lib/stderr-logger.ts';
import type { SchedulerCall, SchedulerEvent, TaskStatus } from '../mesos/messages.ts';
import { FrameworkCalls } from './framework-calls.ts';
import type { FrameworkHandlers, FrameworkOptions } from './framework-options.ts';
import { leadingMaster } from './master-address.ts';
import { MasterConnection } from './master-connection.ts';
import { type FrameworkOffer, offerOf } from './offer.ts';
import { taskUpdateOf } from './task-launch.ts';

/**
 * The lower limit for a framework's failover timeout. The failover timeout is how long the Mesos master waits
 * for a disconnected framework to reconnect. The lower limit ensures that the framework's tasks survive a
 * broken connection.
 */
const shortestFailoverSeconds = 60;
/** The delay before reconnecting after an established connection closes. */
const reconnectMs = 500;

export class FrameworkSession {
  readonly #options: FrameworkOptions;
  readonly #handlers: FrameworkHandlers;
  readonly #calls: FrameworkCalls;
  /** The promise chain that runs event handlers sequentially. */
  #events: Promise<void> = Promise.resolve();
  #end: (error?: ApiError) => void = () => {};

  constructor(options: FrameworkOptions, handlers: FrameworkHandlers) {
    this.#options = options;
    this.#handlers = handlers;
    this.#calls = new FrameworkCalls({
      id: options.id,
      onError: (error) => this.#report(error),
      onFinish: () => this.#events,
      onFinished: () => this.#end(),
    });
  }

  async run(signal?: AbortSignal): Promise<void> {
    const { clock = systemClock, random, logger = stderrLogger, name, failoverSeconds } = this.#options;
    const ended = new Promise<void>((resolve, reject) => {
      this.#end = (error) => (error ? reject(error) : resolve());
    });
    const stop = (): void => {
      if (failoverSeconds === undefined) this.#calls.finish();
      else this.#end();
    };
    const loop = new Loop({
      name: `framework ${name}`,
      step: (turn) => this.#subscribe(turn),
      intervalMs: reconnectMs,
      backoff: { baseMs: 200, maxMs: 10_000 },
      clock,
      logger,
      ...(random ? { random } : {}),
    });
    if (signal?.aborted) return;
    signal?.addEventListener('abort', stop, { once: true });
    loop.start();
    try {
      await ended;
    } finally {
      signal?.removeEventListener('abort', stop);
      await loop.stop();
    }
  }

  /** Subscribes to the master and processes events until the connection closes. */
  async #subscribe(signal: AbortSignal): Promise<void> {
    let isRegistered = false;
    try {
      const connection = await this.#connection();
      for await (const event of connection.subscribe(this.#subscription(), signal)) {
        if (event.type === 'SUBSCRIBED') {
          isRegistered = true;
          this.#register(connection, event.subscribed.framework_id.value);
        } else this.#take(event);
      }
    } catch (error) {
      const failure = asApiError(error);
      if (!failure.retryable) this.#end(failure);
      if (!isRegistered) throw failure;
    } finally {
      this.#calls.disconnected();
    }
  }

  async #connection(): Promise<MasterConnection> {
    const { master, principal, secret = '', ca, clock = systemClock } = this.#options;
    return new MasterConnection(master ?? (await leadingMaster()), {
      clock,
      ...(principal === undefined ? {} : { credentials: `${principal}:${secret}` }),
      ...(ca === undefined ? {} : { ca }),
    });
  }

  #register(connection: MasterConnection, id: string): void {
    const isKnown = this.#calls.registered(connection, id);
    this.#dispatch('registered', { id });
    if (isKnown) this.#calls.reconcileTasks();
  }

  #subscription(): SchedulerCall {
    const { name, role = '*', failoverSeconds = 0, principal, mesos } = this.#options;
    const info = {
      user: '',
      name,
      roles: [role],
      failover_timeout: Math.max(failoverSeconds, shortestFailoverSeconds),
      capabilities: [{ type: 'MULTI_ROLE' }, { type: 'PARTITION_AWARE' }],
      ...(principal === undefined ? {} : { principal }),
      ...mesos,
    };
    if (this.#calls.id === '') return { type: 'SUBSCRIBE', subscribe: { framework_info: info } };
    const id = { value: this.#calls.id };
    return { type: 'SUBSCRIBE', framework_id: id, subscribe: { framework_info: { ...info, id } } };
  }

  #take(event: SchedulerEvent): void {
    switch (event.type) {
      case 'OFFERS':
        void this.#offer(event.offers.offers.map(offerOf));
        return;
      case 'RESCIND': {
        const offerId = event.rescind.offer_id.value;
        this.#calls.rescinded(offerId);
        this.#dispatch('rescinded', { offerId });
        return;
      }
      case 'UPDATE':
        this.#update(event.update.status);
        return;
      case 'MESSAGE': {
        const { agent_id, executor_id, data } = event.message;
        const bytes = Buffer.from(data, 'base64');
        this.#dispatch('message', { node: agent_id.value, executor: executor_id.value, data: bytes });
        return;
      }
      case 'FAILURE': {
        const { agent_id, executor_id } = event.failure;
        const executor = executor_id ? { executor: executor_id.value } : {};
        this.#dispatch('lost', { node: agent_id?.value ?? '', ...executor });
        return;
      }
      case 'ERROR':
        this.#end(new ApiError('Gone', event.error.message));
    }
  }

  /**
   * Passes Mesos resource offers to the framework's offer handler, then declines the offers that it did not
   * use.
   *
   * The offer handler runs outside the queue that delivers other Mesos events one at a time. Otherwise an
   * offer handler that waits for a task status update, for example, would block that update and deadlock.
   */
  async #offer(offers: readonly FrameworkOffer[]): Promise<void> {
    this.#calls.offered(offers);
    try {
      await this.#handlers.offers?.(offers, this.#calls);
    } catch (error) {
      this.#report(error);
    }
    const unused = offers.filter((offer) => this.#calls.isOpen(offer));
    if (unused.length > 0) this.#calls.decline(unused);
  }

  #update(status: TaskStatus): void {
    const update = taskUpdateOf(status);
    const { agent_id, task_id, uuid } = status;
    this.#enqueue(async () => {
      this.#calls.trackStatus(status, update.hasEnded);
      await this.#handlers.status?.(update, this.#calls);
      if (uuid !== undefined && agent_id)
        this.#calls.call({ type: 'ACKNOWLEDGE', acknowledge: { agent_id, task_id, uuid } });
    });
  }

  #dispatch<Name extends 'registered' | 'rescinded' | 'message' | 'lost'>(
    name: Name,
    event: Parameters<NonNullable<FrameworkHandlers[Name]>>[0],
  ): void {
    const handler = this.#handlers[name] as
      | ((payload: typeof event, actions: FrameworkCalls) => Promise<void> | void)
      | undefined;
    if (handler) this.#enqueue(async () => handler(event, this.#calls));
  }

  /** Queues a handler call, so that handlers receive events in order, one at a time. */
  #enqueue(act: () => Promise<void>): void {
    this.#events = this.#events.then(act).catch((error: unknown) => this.#report(error));
  }

  #report(error: unknown): void {
    const { logger = stderrLogger, name } = this.#options;
    const log = (problem: unknown): void =>
      logger.error(
        { err: problem, framework: name },
        "one of the Mesos framework's event handlers, or a call that it made to the master, failed; later events are still handled",
      );
    const { error: handler } = this.#handlers;
    if (!handler) log(error);
    else
      Promise.resolve()
        .then(() => handler(asApiError(error), this.#calls))
        .catch(log);
  }
}
