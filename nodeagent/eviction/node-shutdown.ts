/**
 * Graceful node shutdown. The steps are:
 * 1. The node reports Ready=False and rejects new tasks.
 * 2. Running tasks are terminated one priority band at a time, lowest first. Each band gets a share of the
 * remaining time. Its tasks get SIGTERM, and then SIGKILL if they have not exited in time.
 * 3. The agent reports the terminated tasks to the API server.
 *
 * Invariant: the shutdown finishes by its deadline, whatever the tasks do. It cannot be cancelled. The node
 * becomes ready again when the agent next starts. An ordinary exit of the agent is not a node shutdown, and
 * leaves tasks running.
 */
import { effectivePriority, nextBandToEvict } from '../../api/kinds/scheduling/priority-bands.ts';
import { poll } from '../../lib/poll.ts';
import type { PartOptions } from '../part-options.ts';
import { allContainersTerminated, type Eviction, type TaskRecord } from '../task/task-record.ts';

export interface ShutdownOptions extends PartOptions {
  /** The total time that the tasks get to terminate when the node shuts down. */
  graceSeconds: number;
  agent: {
    readonly records: readonly TaskRecord[];
    readonly hasReportedTerminalStatuses: boolean;
    refuseTasks(refusal: Eviction): void;
    endForShutdown(uid: string, withinSeconds: number, eviction: Eviction): void;
  };
  /** Called when the shutdown begins, so that the node is reported as not ready. */
  onBegin: () => void;
}

const eviction: Eviction = { reason: 'NodeShutdown', message: 'the node is shutting down' };
const pollMs = 50;
/** The extra time to wait after a task's grace period ends, so that SIGKILL can take effect. */
const killedMs = 1000;
const reportTimeoutMs = 5000;

export class NodeShutdown {
  readonly #options: ShutdownOptions;
  #run: Promise<void> | undefined;
  #notReady: Eviction | undefined;

  constructor(options: ShutdownOptions) {
    this.#options = options;
  }

  /** The reason and message for the node's Ready=False condition. Undefined unless a shutdown has begun. */
  get notReady(): Eviction | undefined {
    return this.#notReady;
  }

  /** Starts the shutdown and resolves when it is complete. Repeated calls return the same promise. */
  begin(): Promise<void> {
    this.#run ??= this.#shutDown();
    return this.#run;
  }

  /** Waits for the shutdown to complete. Resolves immediately if none has begun. */
  async whenDone(): Promise<void> {
    await this.#run;
  }

  async #shutDown(): Promise<void> {
    const { agent, clock, graceSeconds, logger, onBegin } = this.#options;
    const deadlineMs = clock.monotonicMs() + graceSeconds * 1000;
    agent.refuseTasks(eviction);
    this.#notReady = eviction;
    onBegin();
    const tried = new Set<string>();
    for (;;) {
      const left = agent.records.filter(
        (record) => !allContainersTerminated(record) && !tried.has(record.uid),
      );
      const next = nextBandToEvict(left, ({ task }) => effectivePriority(task.spec));
      if (!next) break;
      const shareMs = Math.max(0, deadlineMs - clock.monotonicMs()) * next.share;
      logger.info(
        { band: next.band, tasks: next.tasks.length, shareMs },
        'node shutdown: terminating the tasks of the lowest remaining priority band',
      );
      for (const { uid } of next.tasks) {
        tried.add(uid);
        agent.endForShutdown(uid, Math.round(shareMs / 100) / 10, eviction);
      }
      await this.#until(() => next.tasks.every(allContainersTerminated), shareMs + killedMs);
    }
    await this.#until(() => agent.hasReportedTerminalStatuses, reportTimeoutMs);
    logger.info(
      { isClean: agent.records.every(allContainersTerminated) },
      'node shutdown: finished terminating tasks',
    );
  }

  async #until(holds: () => boolean, timeoutMs: number): Promise<void> {
    await poll(holds, { clock: this.#options.clock, intervalMs: pollMs, timeoutMs });
  }
}
