/** A scheduler that listens, and the calls it makes: each sees what those before it did, as far as it matters to it. */
import type { Framework } from '../../api/kinds/resources.ts';
import type { SchedulerEvent } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';

/** Events for one scheduler. What is sent after its end is dropped. */
export interface EventStream {
  /** Mesos-Stream-Id: who calls has to know it. */
  readonly id: string;
  send(event: SchedulerEvent): void;
  end(): void;
  /** Calls back once, when the connection is over for whatever reason; at once if it is already. */
  onClose(closed: () => void): void;
}

export class Session {
  /** Its object, as last written or seen. */
  framework: Framework;
  readonly stream: EventStream;
  /** When it was last told anything (monotonic). */
  toldMs = 0;
  /** When it last answered an offer (monotonic). */
  answeredMs = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Ends when all calls so far have. */
  #calls: Promise<unknown> = Promise.resolve();
  /** Ends when the last call has that others may not overtake. */
  #barrier: Promise<void> = Promise.resolve();

  constructor(framework: Framework, stream: EventStream, clock: Clock, logger: Logger) {
    this.framework = framework;
    this.stream = stream;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** What Mesos calls the id of the framework. */
  get id(): string {
    return this.framework.metadata.uid ?? '';
  }

  can(capability: string): boolean {
    return this.framework.spec.capabilities.includes(capability);
  }

  send(event: SchedulerEvent): void {
    this.toldMs = this.#clock.monotonicMs();
    this.stream.send(event);
  }

  /**
   * Runs a call beside others. One that is about tasks waits for those before it, and they for it: what is killed was
   * launched. A call that fails says so in the log: its answer is out already.
   */
  do(what: string, work: () => Promise<void> | void, { isAboutTasks = false } = {}): void {
    const call = (isAboutTasks ? this.#calls : this.#barrier).then(work).catch((error: unknown) => {
      this.#logger.error({ err: error, framework: this.framework.metadata.name, call: what }, 'call failed');
    });
    this.#calls = Promise.all([this.#calls, call]);
    if (isAboutTasks) this.#barrier = call;
  }

  /** Resolves when the calls made so far are done. */
  async whenIdle(): Promise<void> {
    await this.#calls;
  }
}
