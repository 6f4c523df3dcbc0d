/**
 * Sends the standard input of `gantry run` to the job's tasks. Each task, and each new attempt, gets all of it.
 *
 * Invariant: a run does not report a result if a task's last attempt got only part of the input, because the task
 * cannot tell a lost connection from the end of its input.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { attachQuery } from '../../api/meta/streams/stream-requests.ts';
import { objectPath } from '../../client/resource-path.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { type Clock, sleep, waitAtMost } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { ignore } from '../../lib/logger.ts';
import { isWindows } from '../../lib/platform.ts';
import { poll } from '../../lib/poll.ts';
import { ReplayableInput } from '../../lib/replayable-input.ts';
import type { RunEvent } from '../../operations/run/follow-run.ts';
import { containerName } from '../../operations/run/run-job.ts';
import type { Session } from '../session.ts';
import { readOutput, sendInput } from '../tasks/task-exec.ts';

export interface RunInputOptions {
  source: ReplayableInput;
  openStream: Session['openStream'];
  clock: Clock;
  warn(text: string): void;
  /** Called if the input cannot be sent to a task, which would otherwise wait for it forever. */
  giveUp(reason: string): void;
}

interface Attempt {
  task: Task;
  ended: AbortController;
  isCutShort?: boolean;
}

const retryMs = 1000;
/** Enough tries to outlast an API server restart. Limited, because a proxy that blocks WebSockets fails every try. */
const maxAttachTries = 120;
const emptyCheckMs = 100;
const silenceWarningMs = 60_000;

/**
 * Wraps standard input so that it can be replayed. Returns undefined if it has already ended without data, as under
 * cron and in many CI systems. Such a run needs neither a connection to its tasks nor the permission to attach.
 */
export async function openInput(
  source: AsyncIterable<Buffer>,
  clock: Clock,
): Promise<ReplayableInput | undefined> {
  const input = new ReplayableInput(source);
  let isEmpty = false;
  const check = input.has(0).then((hasData) => (isEmpty = !hasData));
  // A read error is reported when a task needs the input.
  await waitAtMost(clock, emptyCheckMs, check.catch(ignore));
  return isEmpty ? undefined : input;
}

export class RunInput {
  readonly #options: RunInputOptions;
  readonly #input: ReplayableInput;
  /** The newest attempt for each task index. */
  readonly #attempts = new Map<number, Attempt>();
  readonly #finished = new AbortController();

  constructor(options: RunInputOptions) {
    this.#options = options;
    this.#input = options.source;
  }

  onEvent(event: RunEvent): void {
    if (event.type !== 'started' && event.type !== 'ended') return;
    const { task } = event;
    const known = this.#attempts.get(task.spec.index ?? 0);
    if (event.type === 'ended') {
      if (known?.task.metadata.uid === task.metadata.uid) known?.ended.abort();
      return;
    }
    if (known && (known.task.spec.attempt ?? 0) > (task.spec.attempt ?? 0)) return;
    if (this.#attempts.size === 0) void this.#warnOfSilence();
    known?.ended.abort();
    const attempt = { task, ended: new AbortController() };
    this.#attempts.set(task.spec.index ?? 0, attempt);
    this.#feed(attempt).catch((error: unknown) => {
      if (!attempt.ended.signal.aborted)
        this.#options.giveUp(`cannot send standard input: ${messageOf(error)}`);
    });
  }

  /** Stops sending. Returns an error message if a task got only part of the input; the run then has no result. */
  async finish(): Promise<string | undefined> {
    this.#finished.abort();
    const attempts = [...this.#attempts.values()];
    for (const { ended } of attempts) ended.abort();
    await this.#input.close();
    const name = attempts.find(({ isCutShort }) => isCutShort)?.task.metadata.name;
    return name && `task ${name} got only a part of standard input, because the connection to it was lost`;
  }

  /**
   * Warns if standard input stays silent. A script may have inherited a pipe that nothing writes to or
   * closes, and a program that reads it would hang.
   */
  async #warnOfSilence(): Promise<void> {
    const { clock, warn } = this.#options;
    const { signal } = this.#finished;
    const isSilent = await Promise.race([
      this.#input.has(0).then(ignore, ignore),
      sleep(clock, silenceWarningMs, signal).then(() => !signal.aborted),
    ]);
    if (isSilent)
      warn(
        `standard input is open, but has had no data for a minute; a program that reads it waits. To give it no input, ${isWindows ? 'close the pipe, or add < NUL in cmd.exe' : 'add < /dev/null'}`,
      );
  }

  async #feed(attempt: Attempt): Promise<void> {
    const { task, ended } = attempt;
    // Attach only when input arrives or ends, because scripts often inherit a pipe that stays open and empty.
    await this.#input.has(0);
    const stream = await this.#attach(attempt);
    if (!stream) return;
    if (ended.signal.aborted) return stream.close();
    ended.signal.addEventListener('abort', () => stream.close());
    let isAllSent = false;
    const sending = sendInput(stream, this.#input.fromStart()).then(() => {
      isAllSent = !stream.gone.aborted;
    });
    // The node reports the container's exit on the stream, also if the program did not read all of its input.
    const exit = readOutput(stream, async () => {}).catch(() => {
      if (ended.signal.aborted) return;
      attempt.isCutShort = !isAllSent;
      this.#options.warn(
        isAllSent
          ? `lost the connection that carried the input of task ${task.metadata.name}; input that it had not yet read may be missing`
          : `lost the connection that carries the input of task ${task.metadata.name}`,
      );
    });
    await Promise.all([sending, exit]);
  }

  /** Opens a stream to the task's standard input, with retries. Returns undefined if the task ends first. */
  #attach({ task, ended: { signal } }: Attempt): Promise<ChannelSocket | undefined> {
    const query = attachQuery({ stdin: true, stdout: false, stderr: false, tty: false });
    query.set('container', containerName);
    const { openStream, clock } = this.#options;
    let tries = 0;
    const open = async (): Promise<ChannelSocket | undefined> => {
      if (signal.aborted) return undefined;
      return openStream(`${objectPath(Task, task.metadata, 'attach')}?${query}`).catch((error: unknown) => {
        if (hasReason(error, 'Forbidden', 'Unauthorized') || ++tries === maxAttachTries) throw error;
        return undefined;
      });
    };
    return poll(open, { clock, intervalMs: retryMs, signal });
  }
}
