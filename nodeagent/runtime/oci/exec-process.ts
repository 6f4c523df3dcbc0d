/**
 * An exec command in a container, run as a child process of the agent.
 *
 * Invariant: after `kill` resolves, none of the command's processes remain, except for its children under
 * gVisor. A virtual machine kills them a moment later. After `exited` resolves, none of its temporary files remain.
 */
// This module uses child_process instead of the execa library. The command's output is read only later, and
// execa discards output that has no reader yet.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import type { ExecRequest } from '../../../api/meta/streams/stream-requests.ts';
import type { Clock } from '../../../lib/clock.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { poll } from '../../../lib/poll.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import { toolEnvironment, tryCommand } from '../../command.ts';
import { type Command, couldNotRun, type ExecEnd } from '../command.ts';
import { identify } from '../process-id.ts';
import { killSession } from '../process-session.ts';
import type { ExecCommandLine, PrepareExec } from './exec-command-line.ts';

const killed = 137;
const pollMs = 10;
/**
 * When an exec command is being killed, runc gets a limited time to exit before it is killed too. The limit
 * is `startTimeoutMs` if runc has not written the command's PID file yet, and `endTimeoutMs` if it has. runc
 * may not exit by itself if a background process keeps the command's output open.
 */
const startTimeoutMs = 10_000;
const endTimeoutMs = 1000;
/**
 * How long to wait for the client's initial terminal size. Most clients send it immediately, but some never
 * do.
 */
const sizeTimeoutMs = 1000;

export interface ExecProcessOptions {
  prepare: PrepareExec;
  /** The directory under which each command gets a subdirectory for its temporary files. */
  directory: string;
  clock: Clock;
}

type Child = ChildProcess & { stdout: Readable; stderr: Readable };

export class ExecProcess implements Command {
  /** Resolves when the process exits. Its output may not have been fully read yet. */
  readonly exited: Promise<ExecEnd>;
  readonly #child: Child;
  readonly #line: ExecCommandLine;
  readonly #clock: Clock;
  readonly #wantsInput: boolean;
  /**
   * The pipe from which the command reads its initial terminal size. Undefined if the command has no
   * terminal, or if the size has already been sent.
   */
  #firstSize: Writable | undefined;
  #over = false;

  static async start(
    cid: string,
    { command, stdin, tty }: ExecRequest,
    { prepare, directory, clock }: ExecProcessOptions,
  ): Promise<ExecProcess> {
    const own = join(directory, randomUUID());
    await mkdir(own, { recursive: true, mode: 0o700 });
    try {
      const line = await prepare(cid, { args: command, terminal: tty, directory: own });
      return new ExecProcess(line, { stdin, directory: own, clock });
    } catch (error) {
      await rm(own, { recursive: true, force: true });
      throw error;
    }
  }

  private constructor(line: ExecCommandLine, how: { stdin: boolean; directory: string; clock: Clock }) {
    this.#line = line;
    this.#clock = how.clock;
    this.#wantsInput = how.stdin;
    // With a terminal, keep stdin open even if it is unused, because EOF would close the terminal.
    this.#child = begin(line, how.stdin || line.terminal !== undefined);
    // Ignore pipe errors: a command may exit without reading its input.
    this.#child.stdin?.on('error', () => {});
    if (line.terminal) this.#awaitSize();
    this.exited = this.#end(how.directory);
  }

  get stdin(): Writable | null {
    return this.#wantsInput ? this.#child.stdin : null;
  }

  get stdout(): Readable {
    return this.#child.stdout;
  }

  get stderr(): Readable {
    return this.#child.stderr;
  }

  /** Resizes the terminal. Does nothing if there is no terminal or the command has exited. */
  async resize(size: TerminalSize): Promise<void> {
    if (this.#begin(size)) return;
    const { rows, columns } = size;
    const terminal = await this.#terminal();
    if (terminal !== undefined)
      await tryCommand('stty', ['-F', terminal, 'rows', `${rows}`, 'cols', `${columns}`]);
  }

  /**
   * Kills the exec command and all other processes in its Unix session. The `runc exec` process then exits by
   * itself. Killing only runc would leave the command running.
   */
  async kill(): Promise<void> {
    this.#firstSize?.destroy();
    const startMs = this.#clock.monotonicMs();
    const killUnlessOver = async (): Promise<boolean> => {
      if (this.#over) return true;
      const waitedMs = this.#clock.monotonicMs() - startMs;
      const pid = Number(await readFile(this.#line.pidFile, 'utf8').catch(() => 0));
      if (waitedMs >= (pid > 0 ? endTimeoutMs : startTimeoutMs)) this.#child.kill('SIGKILL');
      if (pid > 0) await (this.#line.kill?.(pid) ?? killSession(identify(pid)));
      // Close the output streams so that the process cannot block on output that is no longer read.
      this.stdout.destroy();
      this.stderr.destroy();
      return false;
    };
    await poll(killUnlessOver, { clock: this.#clock, intervalMs: pollMs });
  }

  /**
   * Delays the command until the terminal size is known or the wait times out, so that it starts with the
   * right size.
   */
  #awaitSize(): void {
    this.#firstSize = this.#child.stdio[3] as Writable;
    this.#firstSize.on('error', () => {});
    const limit = this.#clock.after(sizeTimeoutMs, () => void this.#begin());
    this.#child.once('exit', () => limit.cancel());
  }

  /**
   * A command with a terminal waits for the initial terminal size before it starts. This method sends the
   * size, if it is known, and lets the command start. Returns false if the command was not waiting.
   */
  #begin(size?: TerminalSize): boolean {
    const awaited = this.#firstSize;
    if (!awaited || this.#over) return false;
    this.#firstSize = undefined;
    this.#line.terminal?.prepare(size);
    awaited.end(size ? `${size.rows} ${size.columns}\n` : '\n');
    return true;
  }

  /**
   * Waits until the device path of the exec command's terminal is known, and returns the path. Returns
   * undefined if the command has no terminal or has exited.
   */
  async #terminal(): Promise<string | undefined> {
    const { terminal } = this.#line;
    if (!terminal) return undefined;
    const read = (): Promise<string> => readFile(terminal.file, 'utf8').catch(() => '');
    await poll(async () => this.#over || (await read()).endsWith('\n'), {
      clock: this.#clock,
      intervalMs: pollMs,
    });
    return this.#over ? undefined : (await read()).trim();
  }

  async #end(directory: string): Promise<ExecEnd> {
    const exitCode = await endOf(this.#child);
    this.#over = true;
    try {
      if (exitCode instanceof Error)
        return { exitCode: couldNotRun, why: `failed to start the command on the node: ${exitCode.message}` };
      return exitCode ? await this.#failure(exitCode) : { exitCode: exitCode ?? killed };
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  /**
   * Interprets a non-zero exit code of `runc exec`. If the PID file is empty, the command never started. In
   * that case, the result includes the error message that runc logged.
   */
  async #failure(exitCode: number): Promise<ExecEnd> {
    const started = await readFile(this.#line.pidFile, 'utf8').catch(() => '');
    if (started !== '') return { exitCode };
    const log = await readFile(this.#line.errorFile, 'utf8').catch(() => '');
    return { exitCode: couldNotRun, why: lastMessage(log) };
  }
}

function begin({ command, args, env, cwd, terminal }: ExecCommandLine, stdin: boolean): Child {
  return spawn(command, args, {
    env: { ...toolEnvironment, ...env },
    cwd,
    stdio: [stdin ? 'pipe' : 'ignore', 'pipe', 'pipe', terminal ? 'pipe' : 'ignore'],
  }) as Child;
}

/**
 * Resolves to the process's exit code, or to null if a signal killed the process. If the process could not be
 * started, resolves to the error.
 */
function endOf(child: Child): Promise<number | null | Error> {
  return new Promise((resolve) => {
    child.once('error', resolve);
    child.once('exit', resolve);
  });
}

/**
 * Returns the last message of a runc JSON log, whose lines look like `{"level":"error","msg":"exec failed:
 * …"}`.
 */
export function lastMessage(log: string): string {
  const entry = tryParseJson<{ msg: string }>(log.trim().split('\n').at(-1));
  return entry?.msg ?? 'the container runtime could not start the command, and logged no reason';
}
