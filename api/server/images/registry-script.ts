/** Runs a Bash script in the containers of the registry, through the agents of their nodes. */
import { on } from 'node:events';
import type { Task } from '../../kinds/tasks/task.ts';
import { channel, decodeFrame, encodeFrame, streamProtocols } from '../../meta/streams/stream-channels.ts';
import { execQuery } from '../../meta/streams/stream-requests.ts';
import { agentClient, agentUrl } from '../agents/task-ports.ts';
import type { Backend } from '../call.ts';
import {
  hasJustFailed,
  openReplica,
  registryWaitMs,
  runningReplicas,
  whenReachable,
} from './registry-connection.ts';
import type { Replica } from './registry-replicas.ts';

export interface RegistryScript {
  script: string;
  args: readonly string[];
  /** Returns the lines for the script's standard input. Called once the script has printed `ready`. */
  input?: () => Promise<string[]>;
  /** Ends the wait for the script. */
  signal?: AbortSignal;
}

/** What a script printed until it ended or timed out. */
export interface ScriptResult {
  output: string;
  errors: string;
}

const timeoutMs = 300_000;

/**
 * Runs the script in each replica that can be reached. The script outlasts a client that disconnects. Throws ApiError
 * ServiceUnavailable if there is no such replica.
 */
export function runInRegistry(backend: Backend, script: RegistryScript): Promise<ScriptResult[]> {
  const { signal = new AbortController().signal } = script;
  return whenReachable(backend, { signal, waitMs: registryWaitMs.user }, async () => {
    const running = runningReplicas(backend);
    const responsive = running.filter((replica) => !hasJustFailed(backend, replica));
    const runs = (responsive.length > 0 ? responsive : running).map((replica) =>
      runInReplica(backend, replica, { ...script, signal }),
    );
    await Promise.any(runs).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
    return (await Promise.allSettled(runs)).flatMap((run) => (run.status === 'fulfilled' ? run.value : []));
  });
}

/** Throws UnreachableRegistryError. */
export async function runInReplica(
  backend: Backend,
  replica: Replica,
  { script, args, input, signal }: RegistryScript & { signal: AbortSignal },
): Promise<ScriptResult> {
  const command = ['bash', '--norc', '-euo', 'pipefail', '-c', script, 'bash', ...args];
  const query = execQuery({ command, stdin: input !== undefined, stdout: true, stderr: true, tty: false });
  const open = (task: Task, attempt: AbortSignal) => {
    const container = task.spec.containers[0]!.name;
    const url = agentUrl(backend, task, { route: 'exec', container, what: 'containers' });
    for (const [key, value] of query) url.searchParams.append(key, value);
    return agentClient(backend).openStream(url, { protocol: streamProtocols[0], signal: attempt });
  };
  const socket = await openReplica(backend, replica, { open, signal });
  const timer = backend.clock.after(timeoutMs, () => socket.terminate());
  const result = { output: '', errors: '' };
  try {
    socket.on('error', () => {});
    const messages = on(socket, 'message', { signal, close: ['close'] } as object);
    socket.resume();
    for await (const [message, isBinary] of messages) {
      const { channel: number, payload } = decodeFrame(message, isBinary);
      if (number === channel.status) break;
      if (number === channel.stderr) result.errors = `${result.errors}${payload}`.slice(-500);
      if (number !== channel.stdout || payload.length === 0) continue;
      result.output += payload;
      if (input && result.output === 'ready\n')
        for (const line of await input()) socket.send(encodeFrame(channel.stdin, Buffer.from(`${line}\n`)));
    }
  } catch (error) {
    result.errors += String(error);
  }
  timer.cancel();
  socket.terminate();
  return result;
}
