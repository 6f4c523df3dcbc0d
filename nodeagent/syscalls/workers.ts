/**
 * Makes the system calls of a task's start and cleanup that Node.js lacks, such as mount(2), in small worker
 * processes. A worker serves many tasks, whereas each fork of the agent costs about 5 ms (docs/design/0008).
 *
 * Invariant: a worker has one request at a time, so a call that hangs delays no other task. Workers keep no state and
 * are not the parents of containers, so they may be killed at any time.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { ApiError } from '../../api/meta/api-error.ts';
import { backgroundClock, type Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { findProgram } from '../../lib/find-program.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { type CommandOptions, type CommandOutcome, toolEnvironment } from '../command.ts';
import { tryStartCommand } from '../start-command.ts';
import { syscallNumbers, type WorkerRequest, workerScript } from './worker-script.ts';

/** Longer than the interval of the agent's firewall checks, so that one worker serves them all. */
const idleMs = 15_000;
/** The workers without a request. The last one is used first, so that those of a burst expire. */
const idle: Worker[] = [];
let isSupported: boolean | undefined;

/** Reports whether workers can perform all operations. `mountMapped` needs only Perl. */
export function hasWorkers(): boolean {
  isSupported ??=
    process.platform === 'linux' &&
    process.getuid?.() === 0 &&
    syscallNumbers(process.arch).length > 0 &&
    findProgram('perl') !== undefined;
  return isSupported;
}

/** Performs an operation, and returns its results. Throws ApiError InternalError if it fails or times out. */
export async function callWorker(...request: WorkerRequest): Promise<string[]> {
  const words = request.map(String);
  // The kernel would cut a path off at that character.
  if (words.some((word) => word.includes('\0')))
    throw new ApiError('InternalError', `an argument of ${request[0]} contains a null character`);
  const line = words.map((word) => Buffer.from(word).toString('hex')).join();
  const response = await (idle.pop() ?? new Worker()).send(line);
  return response.split(',').map((word) => Buffer.from(word, 'hex').toString());
}

/**
 * Returns false if the node has no workers, or if the operation failed, possibly halfway. The caller then uses the
 * system's tools, which handle the unusual cases and explain errors.
 */
export async function tryWorker(...request: WorkerRequest): Promise<boolean> {
  return hasWorkers() && succeeds(callWorker(...request));
}

/** Like `tryStartCommand`, for a tool with little output that runs for every task. A worker starts it if possible. */
export async function tryWorkerCommand(
  command: string,
  args: readonly string[],
  { input = '', env = toolEnvironment }: Pick<CommandOptions, 'env'> & { input?: string } = {},
): Promise<CommandOutcome> {
  if (!hasWorkers()) return tryStartCommand(command, args, { input, env });
  return callWorker('run', input, ...variablesOf(env), command, ...args).then(
    ([code, stdout = '', stderr = '']) => ({ exitCode: code ? Number(code) : undefined, stdout, stderr }),
    (error: unknown) => ({ exitCode: undefined, stdout: '', stderr: messageOf(error) }),
  );
}

/** Returns the words that give a command of a worker its environment. */
export function variablesOf(env: NodeJS.ProcessEnv): [count: number, ...variables: string[]] {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  return [variables.length, ...variables];
}

class Worker {
  readonly #child: ChildProcessWithoutNullStreams;
  #pending: { resolve: (line: string) => void; reject: (error: Error) => void } | undefined;
  #expiry: Timer | undefined;
  #output = '';
  #errors = '';

  constructor() {
    const args = ['-e', workerScript, ...syscallNumbers(process.arch)];
    // After a timeout, a worker kills its own process group.
    const child = spawn('perl', args, { cwd: '/', env: toolEnvironment, detached: true });
    this.#child = child;
    child.on('error', ({ message }) => this.#fail(message));
    child.once('exit', () => this.#retire());
    child.once('close', (code, name) =>
      this.#fail(name === 'SIGALRM' ? 'a system call timed out' : `perl ended with ${name ?? code}`),
    );
    // A process that could not start may have no streams.
    child.stdin?.on('error', () => {});
    child.stdout?.on('data', (chunk: Buffer) => this.#receive(chunk));
    child.stderr?.on('data', (chunk: Buffer) => {
      this.#errors += chunk;
    });
  }

  send(line: string): Promise<string> {
    this.#expiry?.cancel();
    this.#setReference('ref');
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#child.stdin?.write(`${line}\n`);
    });
  }

  #receive(chunk: Buffer): void {
    this.#output += chunk;
    if (!this.#output.endsWith('\n')) return;
    this.#pending?.resolve(this.#output.trimEnd());
    this.#pending = undefined;
    this.#output = '';
    this.#setReference('unref');
    this.#expiry = backgroundClock.after(idleMs, () => this.#retire());
    idle.push(this);
  }

  #fail(message: string): void {
    this.#retire();
    this.#pending?.reject(new ApiError('InternalError', this.#errors.trim() || message));
  }

  #retire(): void {
    this.#expiry?.cancel();
    if (idle.includes(this)) idle.splice(idle.indexOf(this), 1);
    this.#child.stdin?.destroy();
  }

  /** Only a worker with a request keeps this process from exiting. */
  #setReference(method: 'ref' | 'unref'): void {
    const child = this.#child;
    child[method]();
    for (const stream of [child.stdin, child.stdout, child.stderr])
      (stream as Socket | undefined)?.[method]();
  }
}
