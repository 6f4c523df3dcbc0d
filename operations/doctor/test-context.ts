/** What the steps of `gantry doctor --test` share, and how they run a script in a task. */
import { channel, exitCodeOf } from '../../api/meta/streams/stream-channels.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { aborted, LinkedAbort } from '../../lib/linked-abort.ts';
import { openExec } from '../tasks/open-exec.ts';
import type { WatchContext } from '../watch/streams.ts';
import type { OwnedRun, TestedNode } from './test-objects.ts';
import type { TestResults } from './test-results.ts';

/** How many nodes a step works on at once. */
export const concurrency = 32;

export interface TestAccess extends WatchContext {
  openStream: (path: string) => Promise<ChannelSocket>;
  /** Receives a description of each step as it begins. */
  onProgress: (text: string) => void;
}

export interface TestContext extends TestAccess {
  run: OwnedRun;
  results: TestResults;
}

/** A node whose task runs, with the task's IP addresses. */
export interface RunningNode extends TestedNode {
  addresses: readonly string[];
}

export interface ScriptResult {
  exitCode: number;
  stdout: string;
  stderr: string;
}

/** Longer than all retries of the slowest script. */
const scriptTimeoutMs = 60_000;

export const nameOf = ({ node }: TestedNode): string => node.metadata.name;

/** Calls `act` for each item, with bounded concurrency. Starts no more calls once the signal has aborted. */
export async function forEach<T>(
  items: readonly T[],
  signal: AbortSignal,
  act: (item: T) => Promise<unknown>,
): Promise<void> {
  const limit = new InFlightLimit(concurrency);
  await Promise.all(items.map((item) => limit.run(async () => signal.aborted || act(item))));
}

/** Runs `work` with a signal that aborts after the timeout, and throws then even if `work` ignores the signal. */
export async function withTimeout<T>(
  { clock, signal }: Pick<TestAccess, 'clock' | 'signal'>,
  timeoutMs: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const end = new LinkedAbort(signal);
  const timer = clock.after(timeoutMs, () => end.abort(new Error(`no response in ${timeoutMs / 1000} s`)));
  try {
    const result = await Promise.race([aborted(end.signal), work(end.signal)]);
    end.signal.throwIfAborted();
    return result as T;
  } finally {
    timer.cancel();
    end.abort();
    end.release();
  }
}

/** Runs a shell script in the node's task. Throws if the script could not be run to its end. */
export function runScript(
  context: TestContext,
  { task }: TestedNode,
  [script = '', ...args]: readonly string[],
): Promise<ScriptResult> {
  return withTimeout(context, scriptTimeoutMs, async (signal) => {
    const socket = await openExec(
      { openStream: context.openStream, namespace: context.run.namespace },
      { task, container: undefined },
      { command: ['sh', '-c', script, 'sh', ...args], stdin: false, stdout: true, stderr: true, tty: false },
    );
    void aborted(signal).then(() => socket.close());
    let [stdout, stderr] = ['', ''];
    for await (const { channel: number, payload } of socket.frames()) {
      if (number === channel.stdout) stdout += payload.toString();
      else if (number === channel.stderr) stderr += payload.toString();
      else if (number === channel.status && payload.length > 0)
        return { exitCode: exitCodeOf(payload), stdout: stdout.trim(), stderr: stderr.trim() };
    }
    throw new Error('the connection to the task was lost');
  });
}
