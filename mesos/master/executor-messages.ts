/**
 * Relays messages from Mesos executors to the schedulers of their frameworks, while those schedulers are
 * connected. For each executor, the master opens one stream to the executor's node.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { linesOf } from '../../client/transport/watch-stream.ts';
import type { Logger } from '../../lib/logger.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { messagesPath } from './executor-calls.ts';
import type { Session } from './session.ts';

export interface ExecutorMessagesOptions {
  cluster: ClusterCache;
  client: Client;
  sessionOf: (framework: string) => Session | undefined;
  logger: Logger;
}

export class ExecutorMessages {
  readonly #options: ExecutorMessagesOptions;
  /**
   * The abort controller of each open message stream to an executor, keyed by the UID of the task that runs
   * the executor.
   */
  readonly #streams = new Map<string, AbortController>();

  constructor(options: ExecutorMessagesOptions) {
    this.#options = options;
  }

  /**
   * Opens a message stream to each running Mesos executor whose framework is connected to the master. Closes
   * the streams to all other executors.
   */
  keep(): void {
    const wanted = new Map(this.#executors().map((task) => [task.metadata.uid ?? '', task]));
    for (const [uid, end] of this.#streams) if (!wanted.has(uid)) end.abort();
    for (const [uid, task] of wanted) if (!this.#streams.has(uid)) void this.#relay(uid, task);
  }

  stop(): void {
    for (const end of this.#streams.values()) end.abort();
  }

  #executors(): Task[] {
    const { cluster, sessionOf } = this.#options;
    return cluster
      .executorsOf()
      .filter((task) => task.status.phase === 'Running' && sessionOf(originOf(task)?.framework ?? ''));
  }

  async #relay(uid: string, task: Task): Promise<void> {
    const { client, sessionOf, logger } = this.#options;
    const { agent = '', executor = '', framework = '' } = originOf(task) ?? {};
    const end = new AbortController();
    this.#streams.set(uid, end);
    try {
      for await (const line of linesOf(client.stream(messagesPath(task.metadata), end.signal))) {
        const { data } = JSON.parse(line) as { data: string };
        const message = { agent_id: { value: agent }, executor_id: { value: executor }, data };
        sessionOf(framework)?.send({ type: 'MESSAGE', message });
      }
    } catch (error) {
      logger.debug(
        { err: error, executor },
        "failed to read a Mesos executor's messages to its framework; retrying",
      );
    } finally {
      this.#streams.delete(uid);
    }
  }
}
