/**
 * The `unconfined` driver runs tasks as plain processes. It is for machines that cannot create containers,
 * such as macOS or Linux without root. Tasks have no resource limits and no isolation, and the node reports
 * that.
 *
 * Each process runs under a small shell script, its wrapper. The wrapper outlives the agent, and writes the
 * process's exit code to a file.
 *
 * Invariant: all processes of a container are in its wrapper's process group.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { access, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ExecRequest } from '../../api/meta/streams/stream-requests.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { poll } from '../../lib/poll.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { type BoundedOutcome, boundedCommand } from '../bounded-command.ts';
import { toolEnvironment } from '../command.ts';
import { followLinks } from '../images/image-files.ts';
import type { Attachment, Command } from './command.ts';
import { startDetached } from './detached-process.ts';
import { ExitFiles } from './exit-files.ts';
import { attachBy } from './oci/attach-command.ts';
import { plainExec } from './oci/exec-command-line.ts';
import { ExecProcess } from './oci/exec-process.ts';
import { isRunning, type ProcessId, signalProcess } from './process-id.ts';
import {
  cleanUpRootless,
  pidIn,
  prepareRootless,
  rootlessCommand,
  rootlessExec,
} from './rootless-container.ts';
import {
  type AttachStreamOptions,
  type ContainerSpec,
  type ContainerStartFailure,
  type ContainerState,
  maxOutputBytes,
  type Runtime,
  type Signal,
} from './runtime.ts';
import { createInput, inputCommands, inputWriter } from './unconfined-input.ts';

export interface UnconfinedRuntimeOptions {
  rootDirectory: string;
  runDirectory: string;
  logger: Logger;
  clock?: Clock;
}

const killPollMs = 5;
const killLimitMs = 10_000;

/**
 * Returns the shell script that runs a task's process and writes its exit code to a file.
 *
 * The script first waits for a line on stdin, which the agent sends after saving the script's PID. A task
 * therefore never runs without the agent being able to find it.
 *
 * The agent signals the task's whole process group, and the script must survive that to write the exit code.
 * It traps those signals with an empty handler. If it ignored them instead, the task would inherit that
 * setting and ignore them too.
 */
function wrapperOf({ stdin }: ContainerSpec, directory: string): string {
  const signals = 'HUP INT QUIT USR1 USR2 TERM';
  const { before, after } = inputCommands(stdin, { directory, signals });
  return `read -r exit || exit; ${before}; trap : ${signals}; exit=$1; shift; "$@"; code=$?; echo $code > "$exit.part"; mv "$exit.part" "$exit"; ${after}`;
}

export class UnconfinedRuntime implements Runtime {
  readonly name = 'unconfined';
  readonly logRotation = 'truncate';
  readonly #options: UnconfinedRuntimeOptions;
  readonly #exits: ExitFiles;
  readonly #clock: Clock;

  constructor(options: UnconfinedRuntimeOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#exits = new ExitFiles(join(options.runDirectory, 'exits'), { logger: options.logger });
  }

  async version(): Promise<string> {
    return `unconfined://${process.platform}`;
  }

  async create(spec: ContainerSpec): Promise<ContainerStartFailure | undefined> {
    const isImage = spec.root.from === 'image';
    const problem = await this.#commandProblem(spec);
    if (problem) return { reason: 'ContainerCannotRun', message: problem };
    const directory = this.#directory(spec.cid);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await mkdir(this.#exits.directory, { recursive: true, mode: 0o700 });
    await mkdir(dirname(spec.logPath), { recursive: true, mode: 0o700 });
    const seccompDirectory = join(this.#options.rootDirectory, 'seccomp');
    const prepared = isImage
      ? await prepareRootless(spec, { directory, seccompDirectory })
      : { command: spec.args };
    if ('reason' in prepared) return prepared;
    if (spec.stdin) await createInput(directory);
    const written: WrittenSpec = { ...spec, command: prepared.command };
    await writeFile(join(directory, 'spec.json'), JSON.stringify(written), { mode: 0o600 });
    return undefined;
  }

  async start(cid: string): Promise<{ pid: number } | ContainerStartFailure> {
    const directory = this.#directory(cid);
    const spec = await this.#spec(cid);
    const log = openSync(spec.logPath, 'a', 0o600);
    try {
      const exitFile = join(this.#exits.directory, cid);
      const identity = await startDetached(
        '/bin/sh',
        ['-c', wrapperOf(spec, directory), 'gantry-task', exitFile, ...spec.command],
        {
          stdio: ['pipe', log, log],
          ...placeOf(spec),
          remember: (process) => writeFile(join(directory, 'process.json'), JSON.stringify(process)),
        },
      );
      return { pid: identity.pid };
    } catch (error) {
      return { reason: 'ContainerCannotRun', message: String(error) };
    } finally {
      closeSync(log);
    }
  }

  async signal(cid: string, signal: Signal, { toAll = false } = {}): Promise<void> {
    const identity = await this.#identity(cid);
    if (!identity || !isRunning(identity)) return;
    // A task with an image runs in a rootless runc container. That container has its own session, so a signal
    // to runc's process group does not reach it. runc forwards signals to the main process only, and cannot
    // forward SIGKILL.
    const contained = await pidIn(join(this.#directory(cid), 'pid'));
    if (signal === 'KILL') signalProcess(contained, signal);
    else if (toAll && contained) return signalProcess(-contained, signal);
    signalProcess(-identity.pid, signal);
    // The shell script that wraps the process normally writes the exit code to a file. SIGKILL kills that
    // script too, so write the file here.
    if (signal === 'KILL') await this.#exits.write(cid, 137);
  }

  /** Does nothing, because plain processes have no resource limits. */
  async update(): Promise<undefined> {
    return undefined;
  }

  async run(cid: string, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome> {
    const spec = await this.#spec(cid);
    const directory = this.#directory(cid);
    const pidFile = join(directory, `run-${randomUUID()}`);
    const isImage = spec.root.from === 'image';
    const [file = '', ...args] = isImage ? await rootlessCommand(directory, command, pidFile) : command;
    const outcome = await boundedCommand(file, args, {
      signal,
      maxBytes: maxOutputBytes,
      ...placeOf(spec),
      // The group also has to go if the command has left only background processes, which belong to no container.
      kill: async (pid) => {
        signalProcess(await pidIn(pidFile), 'KILL');
        signalProcess(-pid, 'KILL');
      },
    });
    await rm(pidFile, { force: true });
    return outcome;
  }

  async delete(cid: string): Promise<void> {
    const identity = await this.#identity(cid);
    await this.signal(cid, 'KILL');
    const polling = { clock: this.#clock, intervalMs: killPollMs, timeoutMs: killLimitMs };
    // SIGKILL is asynchronous, so wait for the process to exit. That takes longer on a busy machine.
    if (identity && !(await poll(() => !isRunning(identity), polling)))
      throw new Error(`process ${identity.pid} is still running after SIGKILL`);
    await cleanUpRootless(this.#directory(cid));
    await rm(this.#directory(cid), { recursive: true, force: true });
    await this.#exits.remove(cid);
  }

  async state(cid: string): Promise<ContainerState> {
    const identity = await this.#identity(cid);
    // A wrapper process writes the container's exit code to a file and then exits. Check whether the wrapper
    // is alive first, and read the file second. In the opposite order, the wrapper could write the file and
    // exit between the two steps, and the exit code would be missed.
    const isAlive = identity && isRunning(identity);
    const exit = this.#exits.read(cid);
    if (exit) return { status: 'exited', ...exit, oomKilled: false };
    if (identity) return isAlive ? { status: 'running', pid: identity.pid } : absent;
    const isCreated = await canAccess(join(this.#directory(cid), 'spec.json'));
    return isCreated ? { status: 'created' } : absent;
  }

  filesOf(cid: string): string {
    return this.#directory(cid);
  }

  async list(): Promise<string[]> {
    const known = await readdir(this.#directory()).catch(ifMissing([]));
    return [...new Set([...known, ...(await this.#exits.list())])];
  }

  /** Starts a command with the same working directory and environment as the task's process. */
  async exec(cid: string, request: ExecRequest): Promise<Command> {
    const spec = await this.#spec(cid);
    const isImage = spec.root.from === 'image';
    const prepare = isImage ? await rootlessExec(this.#directory(cid)) : plainExec(placeOf(spec));
    const directory = join(this.#options.runDirectory, 'x');
    return ExecProcess.start(cid, request, { prepare, directory, clock: this.#clock });
  }

  /** A process of this driver has no terminal to resize. The session's output is read from the container's log. */
  attach(cid: string, { stdin }: AttachStreamOptions): Promise<Attachment> {
    return attachBy(stdin ? inputWriter(this.#directory(cid)) : undefined, async () => {});
  }

  /**
   * This method is never called. The driver rotates a log by truncating it, so the log does not have to be
   * reopened.
   */
  async reopenLog(): Promise<void> {}

  watchExits(listener: (cid: string) => void): Promise<void> {
    return this.#exits.watch(listener);
  }

  close(): Promise<void> {
    return this.#exits.close();
  }

  /**
   * Returns an error message if the container's command is not found on the host or in the image. A command
   * path inside one of the container's mounts is not checked and is assumed to exist.
   */
  async #commandProblem({ args, env, workingDir, root, mounts }: ContainerSpec): Promise<string | undefined> {
    const [command = ''] = args;
    const path = env.find((entry) => entry.startsWith('PATH='))?.slice(5) ?? '';
    const candidates = command.includes('/')
      ? [join(workingDir, command), command]
      : path.split(':').map((directory) => join(directory, command));
    for (const candidate of candidates) {
      if (mounts?.some(({ destination }) => candidate.startsWith(`${destination}/`))) return undefined;
      const found = root.from === 'image' ? followLinks(root.rootfs, candidate) : candidate;
      if (found !== undefined && (await canAccess(found))) return undefined;
    }
    return `exec: ${JSON.stringify(command)}: executable file not found in $PATH`;
  }

  async #identity(cid: string): Promise<ProcessId | undefined> {
    const text = await readFile(join(this.#directory(cid), 'process.json'), 'utf8').catch(ifMissing(''));
    return text === '' ? undefined : JSON.parse(text);
  }

  async #spec(cid: string): Promise<WrittenSpec> {
    return JSON.parse(await readFile(join(this.#directory(cid), 'spec.json'), 'utf8'));
  }

  /**
   * Returns a container's directory, `<rootDirectory>/p/<cid>`.
   *
   * No other runtime driver may use the subdirectory "p", because the agent deletes every container that its
   * driver lists and that belongs to no task. If drivers shared a directory, the agent could delete the files
   * of a running container that another driver started.
   */
  #directory(cid = ''): string {
    return join(this.#options.rootDirectory, 'p', cid);
  }
}

/**
 * The container spec that is saved to disk. `command` is the command line that runs the container on the
 * host.
 */
type WrittenSpec = ContainerSpec & { command: string[] };

/**
 * Returns the working directory and environment for the process that the agent starts on the host. If the
 * container has an image, that process is runc, which applies the container's own working directory and
 * environment later.
 */
function placeOf({ root, env, workingDir }: ContainerSpec): { cwd: string; env: Record<string, string> } {
  return root.from === 'image'
    ? { cwd: '/', env: toolEnvironment }
    : { cwd: workingDir, env: variables(env) };
}

const absent: ContainerState = { status: 'absent' };

function variables(env: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    env.map((entry) => [entry.split('=', 1)[0], entry.slice(entry.indexOf('=') + 1)]),
  );
}

function canAccess(path: string): Promise<boolean> {
  return succeeds(access(path));
}
