/** Runs a Bash script in the registry's container, through the agent of its node. */
import { on } from 'node:events';
import { channel, decodeFrame, encodeFrame, streamProtocols } from '../../meta/streams/stream-channels.ts';
import { execQuery } from '../../meta/streams/stream-requests.ts';
import { agentClient, agentUrl } from '../agents/task-ports.ts';
import type { Backend } from '../call.ts';
import { registryWaitMs, whenRunning } from './registry-connection.ts';
import { ensureRegistry } from './registry-job.ts';

export interface RegistryScript {
  script: string;
  args: readonly string[];
  /** Returns the lines for the script's standard input. Called once the script has printed `ready`. */
  input?: () => Promise<string[]>;
}

const timeoutMs = 300_000;

/**
 * Returns what the script printed until it ended or timed out. The script outlasts a client that disconnects.
 * Throws ApiError ServiceUnavailable if the registry does not run.
 */
export async function runInRegistry(
  backend: Backend,
  { script, args, input }: RegistryScript,
): Promise<{ output: string; errors: string }> {
  const agents = agentClient(backend);
  await ensureRegistry(backend);
  const command = ['bash', '--norc', '-euo', 'pipefail', '-c', script, 'bash', ...args];
  const query = execQuery({ command, stdin: input !== undefined, stdout: true, stderr: true, tty: false });
  const late = new AbortController();
  const timer = backend.clock.after(timeoutMs, () => late.abort());
  const { signal } = late;
  const result = { output: '', errors: '' };
  try {
    const socket = await whenRunning(backend, { signal, waitMs: registryWaitMs.user }, (task) => {
      const container = task.spec.containers[0]!.name;
      const url = agentUrl(backend, task, { route: 'exec', container, what: 'containers' });
      for (const [key, value] of query) url.searchParams.append(key, value);
      return agents.openStream(url, { protocol: streamProtocols[0], signal });
    });
    const messages = on(socket, 'message', { signal, close: ['close'] } as object);
    socket.on('error', () => {}).resume();
    try {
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
    socket.terminate();
    return result;
  } finally {
    timer.cancel();
  }
}
