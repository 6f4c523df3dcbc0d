/** Runs the whole CLI against a real, in-process API server, and captures its output and exit code. */

import { PassThrough, Readable } from 'node:stream';
import { commandTable } from '../../cli/command-table.ts';
import { runProgram } from '../../cli/program.ts';
import type { Client } from '../../client/client.ts';
import { type Interception, interceptClient } from '../../client/client-interceptor.ts';
import {
  onClock,
  type TestCluster,
  type TestClusterOptions,
  testCluster,
} from '../../cluster/testing/test-cluster.ts';
import { processTerminal } from '../../lib/terminal/terminal.ts';
import { Discovery } from '../../operations/objects/discovery.ts';
import { imports } from '../structure/source-imports.ts';

export interface CommandResult {
  code: number;
  out: string;
  err: string;
}

export interface RunOptions {
  /** The user who runs the command. Defaults to an administrator. */
  user?: Parameters<TestCluster['clientAs']>[0];
  /** Wraps the command's API calls. */
  interception?: Interception;
  stdin?: string;
  env?: Record<string, string>;
  /** Whether standard input and output are terminals. */
  isInteractive?: boolean;
  /** Aborting this signal simulates Ctrl-C. */
  signal?: AbortSignal;
  /** Called on each write to standard output, with all output so far. */
  onOut?: (soFar: string) => void;
  /** Called on each write to standard error, with all error output so far. */
  onErr?: (soFar: string) => void;
}

/** Fake container logs, keyed by `task/container`. These tests have no node agent to serve logs. */
export type Logs = Map<string, string>;

export interface CommandLine {
  cluster: TestCluster;
  logs: Logs;
  /** Runs a command, such as `gantry('get jobs')`, and advances virtual time until it exits. */
  gantry(words: string | readonly string[], options?: RunOptions): Promise<CommandResult>;
  /** Starts a command without advancing virtual time. */
  start(words: string, options?: RunOptions): Promise<CommandResult>;
  stop(): Promise<void>;
}

let preloading: Promise<void> | undefined;

export async function commandLine(options: TestClusterOptions = {}): Promise<CommandLine> {
  await (preloading ??= loadEverything());
  const cluster = await testCluster(options);
  const logs: Logs = new Map();
  const clientFor = ({ user, interception }: RunOptions): Client => {
    const client = withLogs(user ? cluster.clientAs(user) : cluster.client, logs);
    return interception ? interceptClient(client, interception) : client;
  };
  const run = async (words: readonly string[], options: RunOptions): Promise<CommandResult> => {
    const ran: CommandResult = { code: -1, out: '', err: '' };
    ran.code = await runProgram(commandTable, words, {
      io: {
        isTerminal: false,
        colours: false,
        out: (text) => {
          ran.out += text;
          options.onOut?.(ran.out);
        },
        err: (text) => {
          ran.err += text;
          options.onErr?.(ran.err);
        },
      },
      clock: cluster.clock,
      env: options.env ?? {},
      signal: options.signal ?? new AbortController().signal,
      stdin: async () => Buffer.from(options.stdin ?? ''),
      terminal: {
        ...processTerminal({
          stdin: Readable.from(options.stdin === undefined ? [] : [Buffer.from(options.stdin)]),
          stdout: new PassThrough(),
          stderr: new PassThrough(),
        }),
        isInteractive: options.isInteractive ?? false,
      },
      setExitTimeout: () => {},
      connect: async (_context, { namespace = 'default' }) => ({
        client: clientFor(options),
        namespace,
        discovery: new Discovery(cluster.client, cluster.clock),
        server: 'https://in-process',
        cluster: { server: 'https://in-process', ca: 'the authority' },
        config: { server: 'https://in-process', namespace },
        withWarningHandler: (onWarning) => cluster.client.withWarningHandler(onWarning),
        openStream: () => Promise.reject(new Error('no streams here')),
        requestNode: () => Promise.reject(new Error('no nodes here')),
      }),
    });
    return ran;
  };
  return {
    cluster,
    logs,
    gantry: (words, options = {}) =>
      onClock(cluster.clock, run(typeof words === 'string' ? words.split(' ') : words, options)),
    start: (words, options = {}) => run(words.split(' '), options),
    stop: () => cluster.stop(),
  };
}

/** Wraps the client so that log requests are served from `logs`. */
function withLogs(client: Client, logs: Logs): Client {
  const stream = (path: string, ...rest: [AbortSignal?, string?]): AsyncIterable<Buffer> => {
    const [, task, container] = /tasks\/([^/]+)\/log\?container=(\w+)/.exec(path) ?? [];
    return task === undefined
      ? client.stream(path, ...rest)
      : oneChunk(logs.get(`${task}/${container}`) ?? '');
  };
  return new Proxy(client, {
    get: (target, name: keyof Client) => (name === 'stream' ? stream : target[name]?.bind(target)),
  });
}

async function* oneChunk(text: string): AsyncGenerator<Buffer> {
  yield Buffer.from(text);
}

/**
 * Preloads lazily imported modules. An import takes real time, during which virtual time would race ahead.
 *
 * For Vitest's module runner, the path must start at the project's root, because it caches a module under the URL of
 * its first import. With any other URL, each later import waits for Vitest's main process again.
 */
async function loadEverything(): Promise<void> {
  const lazy = imports.filter(({ from, loaded }) => loaded === 'call' && /^(cli|operations)\//.test(from));
  const hasModuleRunner = 'env' in import.meta;
  await Promise.all(
    lazy.map(({ to }) => import(/* @vite-ignore */ `${hasModuleRunner ? '' : '../..'}/${to}`)),
  );
}
