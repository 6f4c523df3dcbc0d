/**
 * Runs the system tools that are needed to start a task, including those that update the node's routes and packet
 * filter. This module behaves like command.ts, but uses Node's `spawn` instead of the execa library. For each
 * call, execa's overhead costs the agent more CPU time than the fork itself (docs/design/0008).
 */
import { spawn } from 'node:child_process';
import { startInGroup } from '../lib/process-group.ts';
import {
  type CommandOptions,
  type CommandOutcome,
  defaultTimeoutMs,
  maxOutputBytes,
  outputOf,
  stopReasonOf,
  toolEnvironment,
  toolGraceMs,
} from './command.ts';

/** Like `tryCommand` in command.ts: runs a tool without throwing on a non-zero exit code. */
export function tryStartCommand(
  command: string,
  args: readonly string[],
  {
    cwd,
    input,
    encoding = 'utf8',
    timeoutMs = defaultTimeoutMs,
    signal,
    env = toolEnvironment,
  }: CommandOptions = {},
): Promise<CommandOutcome> {
  return new Promise((resolve) => {
    const program = startInGroup({ timeoutMs, signal, graceMs: toolGraceMs }, (group) =>
      spawn(command, args, { ...group, cwd, env }),
    );
    const { child } = program;
    let problem: string | undefined;
    let bytes = 0;
    const [stdout = [], stderr = []] = [child.stdout, child.stderr].map((stream) => {
      const chunks: Buffer[] = [];
      // A process that could not start may have no streams.
      stream?.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes <= maxOutputBytes) return void chunks.push(chunk);
        problem = `its output exceeds ${maxOutputBytes} bytes`;
        stream.destroy();
      });
      return chunks;
    });
    child.on('error', ({ message }) => {
      problem = message;
    });
    child.once('close', (code) => {
      const failure = stopReasonOf(program, timeoutMs) ?? problem;
      const exitCode = failure === undefined ? (code ?? undefined) : undefined;
      const why = exitCode === 0 ? '' : (failure ?? `Command failed: ${[command, ...args].join(' ')}\n`);
      const text = (chunks: Buffer[]): string => Buffer.concat(chunks).toString(encoding);
      resolve({ exitCode, stdout: text(stdout), stderr: text(stderr) || why });
    });
    // Ignore pipe errors: a tool may exit without reading its input.
    child.stdin?.on('error', () => {}).end(input);
  });
}

/**
 * Runs a system command that is needed to start a task, such as `mount`, and returns its stdout. Throws if
 * the command fails. It costs the agent less CPU time than `runCommand` in command.ts, and otherwise behaves
 * the same.
 */
export async function runStartCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  return outputOf(command, args, await tryStartCommand(command, args, options));
}
