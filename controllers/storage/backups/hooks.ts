/** Runs the hooks of a VolumeBackup in a task's container, through the API server's exec subresource. */
import { Task, type VolumeBackup } from '../../../api/kinds/resources.ts';
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { channel, exitCodeOf } from '../../../api/meta/streams/stream-channels.ts';
import { execQuery } from '../../../api/meta/streams/stream-requests.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { objectPath } from '../../../client/resource-path.ts';
import type { ChannelSocket } from '../../../client/transport/channel-socket.ts';
import { messageOf } from '../../../lib/errors.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';

export type OpenStream = (path: string, signal: AbortSignal) => Promise<Pick<ChannelSocket, 'frames'>>;

export interface HookCall {
  hook: 'before' | 'after';
  backup: VolumeBackup;
  task: Task;
}

export interface HookFailure {
  message: string;
  /** Whether the connection failed, so that the command may not have run. */
  isTransient: boolean;
}

/** Returns undefined if the command succeeded. Throws only if the reconcile was aborted. */
export async function runHook(
  call: HookCall,
  openStream: OpenStream | undefined,
  { clock, signal }: Pick<ReconcileContext, 'clock' | 'signal'>,
): Promise<HookFailure | undefined> {
  const { hook, backup, task } = call;
  const { [hook]: command, timeoutSeconds = 0 } = backup.spec.hooks ?? {};
  if (!command) return undefined;
  const failure = (what: string, isTransient = false): HookFailure => ({
    message: `the ${hook} hook in task ${task.metadata.name} ${what}`,
    isTransient,
  });
  if (!openStream) return failure('cannot run, because the controllers cannot open streams');
  const abort = new LinkedAbort(signal);
  const timer = clock.after(timeoutSeconds * 1000, () => abort.abort());
  try {
    const exitCode = await exitCodeFrom(await openStream(execPath(call, command), abort.signal));
    abort.signal.throwIfAborted();
    if (exitCode === undefined) return failure('lost its connection', true);
    return exitCode === 0 ? undefined : failure(`exited with code ${exitCode}`);
  } catch (error) {
    signal.throwIfAborted();
    if (abort.signal.aborted) return failure(`did not finish within ${timeoutSeconds} s`);
    return failure(
      `failed: ${messageOf(error)}`,
      hasReason(error, 'ServiceUnavailable', 'Timeout', 'TooManyRequests'),
    );
  } finally {
    timer.cancel();
    abort.abort();
    abort.release();
  }
}

function execPath({ backup, task }: HookCall, command: string[]): string {
  const query = execQuery({ command, stdin: false, stdout: true, stderr: true, tty: false });
  query.set('container', backup.spec.hooks?.container ?? containerThatMounts(task, backup.spec.claimName));
  return `${objectPath(Task, task.metadata, 'exec')}?${query}`;
}

function containerThatMounts(task: Task, claimName: string): string {
  const { spec } = task;
  const volume = spec.volumes?.find((one) => claimSourceOf(task, one)?.claimName === claimName);
  const container = spec.containers.find(({ volumeMounts }) =>
    volumeMounts?.some(({ name }) => name === volume?.name),
  );
  return (container ?? spec.containers[0])?.name ?? '';
}

/** Discards the hook's output, which may contain secrets: more users can read a backup's status than can exec. */
async function exitCodeFrom(stream: Pick<ChannelSocket, 'frames'>): Promise<number | undefined> {
  for await (const frame of stream.frames())
    if (frame.channel === channel.status) return exitCodeOf(frame.payload);
  return undefined;
}
