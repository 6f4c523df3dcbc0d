/**
 * Runs a `gantry` command inside the test process, against a real cluster. Starting Node.js and loading the
 * CLI takes far more CPU time than most commands do, and the end-to-end tests run thousands of commands.
 */
import { setMaxListeners } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { commandTable } from '../../cli/command-table.ts';
import { openSession } from '../../cli/context.ts';
import { runProgram } from '../../cli/program.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { systemClock } from '../../lib/clock.ts';
import { processOutput } from '../../lib/terminal/output.ts';
import { processTerminal } from '../../lib/terminal/terminal.ts';
import type { CommandResult } from './local-cluster.ts';

export async function commandInProcess(
  args: readonly string[],
  { env, timeoutMs, input = '' }: { env: Record<string, string>; timeoutMs: number; input?: string },
): Promise<CommandResult> {
  const streams = { stdin: Readable.from([]), stdout: new PassThrough(), stderr: new PassThrough() };
  const printed = Promise.all([text(streams.stdout), text(streams.stderr)]);
  const ended = new AbortController();
  setMaxListeners(0, ended.signal);
  const timeout = setTimeout(() => ended.abort(), timeoutMs);
  const clients: HttpClient[] = [];
  const exitCode = await runProgram(commandTable, args, {
    io: processOutput(streams, env),
    clock: systemClock,
    env,
    signal: ended.signal,
    stdin: async () => Buffer.from(input),
    terminal: processTerminal(streams),
    setExitTimeout: () => {},
    connect: async (context, options) => {
      const session = await openSession(context, options);
      clients.push(session.client as HttpClient);
      return session;
    },
  });
  const hasTimedOut = ended.signal.aborted;
  clearTimeout(timeout);
  streams.stdout.end();
  streams.stderr.end();
  const [stdout, stderr] = await printed;
  ended.abort();
  for (const client of clients) client.close();
  return {
    exitCode: hasTimedOut ? 1 : exitCode,
    stdout: stdout.replace(/\r?\n$/, ''),
    stderr: stderr.replace(/\r?\n$/, ''),
  };
}
