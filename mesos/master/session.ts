/**
 * A session represents a framework scheduler that is connected to the master. The session orders the
 * scheduler's calls, so that a call that depends on earlier calls sees their effects.
 */
import type { Framework } from '../../api/kinds/resources.ts';
import type { SchedulerEvent } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';

/**
 * The event stream to one Mesos framework's scheduler. Once the stream is closed, further events are dropped.
 */
export interface EventStream {
  /** The Mesos-Stream-Id, which the scheduler must send with every call. */
  readonly id: string;
  send(event: SchedulerEvent): void;
  end(): void;
  /**
   * Registers the callback `closed`, which is called once when the connection closes for any reason. If the
   * connection is already closed, the callback is called immediately.
   */
  onClose(closed: () => void): void;
}

export class Session {
  /** The Framework object, as the Mesos master last wrote it to the API server or read it from there. */
  framework: Framework;
  readonly stream: EventStream;
  /** The monotonic time of the last event sent to the scheduler. */
  lastEventMs = 0;
  /** The monotonic time at which the framework's scheduler last responded to an offer. */
  lastResponseMs = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Resolves when all calls received so far from the framework's scheduler have been processed. */
  #calls: Promise<unknown> = Promise.resolve();
  /**
   * Some calls from a framework's scheduler, such as KILL, must finish before any later call is handled. This
   * promise resolves when the most recent such call has finished.
   */
  #barrier: Promise<void> = Promise.resolve();

  constructor(framework: Framework, stream: EventStream, clock: Clock, logger: Logger) {
    this.framework = framework;
    this.stream = stream;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** The Mesos framework ID, which is the UID of the Framework object. */
  get id(): string {
    return this.framework.metadata.uid ?? '';
  }

  can(capability: string): boolean {
    return this.framework.spec.capabilities.includes(capability);
  }

  send(event: SchedulerEvent): void {
    this.lastEventMs = this.#clock.monotonicMs();
    this.stream.send(event);
  }

  /**
   * Runs the handler of a scheduler call. Handlers normally run concurrently. If `isAboutTasks` is set, the
   * handler waits for all earlier calls and blocks later calls, so that a KILL never runs before the launch
   * of its task. Failures are only logged, because the HTTP response has already been sent.
   */
  do(what: string, work: () => Promise<void> | void, { isAboutTasks = false } = {}): void {
    const call = (isAboutTasks ? this.#calls : this.#barrier).then(work).catch((error: unknown) => {
      this.#logger.error(
        { err: error, framework: this.framework.metadata.name, call: what },
        "failed to process a call from a Mesos framework's scheduler",
      );
    });
    this.#calls = Promise.all([this.#calls, call]);
    if (isAboutTasks) this.#barrier = call;
  }

  /** Resolves when all calls received from the framework's scheduler so far have been processed. */
  async whenIdle(): Promise<void> {
    await this.#calls;
  }
}
