/**
 * The interface of a container runtime. A module implements both parts: `RuntimeType` tells the agent what to expect
 * of the runtime, and `RuntimeProgram` drives an installed program for the `oci` driver (oci-runtime.ts).
 *
 * Invariant: a program's own log messages never appear in the output of a container or an exec command.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { access, constants, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import type { Container } from '../../../../api/kinds/tasks/task-container.ts';
import type { TaskSpec } from '../../../../api/kinds/tasks/task-schema.ts';
import type { MachineSize } from '../../../../api/kinds/tasks/virtual-machine.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { messageOf, tryOrUndefined } from '../../../../lib/errors.ts';
import { poll } from '../../../../lib/poll.ts';
import { succeeds } from '../../../../lib/succeeds.ts';
import { type BoundedOutcome, boundedCommand } from '../../../bounded-command.ts';
import { type CommandOptions, type CommandOutcome, toolEnvironment, tryCommand } from '../../../command.ts';
import { tryStartCommand } from '../../../start-command.ts';
import { identify, isRunning, type ProcessId } from '../../process-id.ts';
import {
  type ContainerSpec,
  type ContainerStartFailure,
  maxOutputBytes,
  type RuntimeHandler,
  type Signal,
} from '../../runtime.ts';
import type { OciConfigInputs } from '../config-json.ts';
import type { SupervisorOptions } from '../conmon.ts';
import type { ExecCommandLine, ExecParams } from '../exec-command-line.ts';

export interface RuntimeType {
  /** The programs that the agent looks for on its node. Each program found becomes a handler of the same name. */
  programs: readonly string[];
  /** Reports whether a handler's name stands for this runtime. */
  serves(handler: string | undefined): boolean;
  /**
   * Whether a task runs on its own kernel, in a sandbox that its holder (pause) container owns. The node then sees
   * one cgroup for all containers, and none of their processes, users or sockets.
   */
  hasOwnKernel: boolean;
  /** Reports whether the task's sockets are in the sandbox, so that the node cannot connect from the task's address. */
  hasOwnNetworkStack?(handler: string | undefined): boolean;
  /** Reports whether the runtime moves the IP addresses of the task's interface into its own network stack. */
  takesAddresses?(handler: string | undefined): boolean;
  /**
   * Returns the size of the task's virtual machine, if the runtime boots one. The machine then has the task's IPC
   * namespace and kernel parameters, and the user namespace applies to the whole task.
   */
  machineSize?(task: TaskSpec): MachineSize;
  /** Adapts the spec of the holder container. `first` is the container that needs the holder. */
  holderSpec?(holder: ContainerSpec, first: ContainerSpec): ContainerSpec;
  /** Returns what users should know about how the handler works on this node. */
  nodeWarning?(handler: RuntimeHandler): Promise<string | undefined>;
  /** Returns why the handler cannot work on this node. `isConfigured` is true if a flag names the handler. */
  nodeProblem(
    handler: RuntimeHandler,
    node: { isConfigured: boolean; hasTaskNetworks: boolean },
  ): Promise<string | undefined>;
  /** Returns why the runtime cannot run a container as its task specifies. */
  containerProblem?(task: TaskSpec, container: Container, spec: Partial<ContainerSpec>): string | undefined;
  /** `root` is the directory in which the program keeps its state. */
  open(handler: RuntimeHandler, root: string): RuntimeProgram;
}

/** A container and its directories on the node. */
export interface OciContainer {
  cid: string;
  bundle: string;
  runDirectory: string;
  /** The ID of the holder container that this container joins, if any (process-holders.ts). */
  holder: string | undefined;
}

export interface ConfigInputs extends OciConfigInputs {
  /** The PID of the container's holder. */
  holderPid: number | undefined;
}

export type OciStatus = 'absent' | 'created' | 'running' | 'stopped';

export type CreateCommand = Pick<SupervisorOptions, 'runc' | 'runcFlags' | 'timeoutMs'>;

/** An installed program. The defaults follow the OCI command line, which all runtimes share. */
export abstract class RuntimeProgram {
  readonly name: string;
  /** The program's state directory (`--root`). */
  readonly root: string;
  /**
   * The global flags for every command. With `--log` set, stderr contains only the error message, without the
   * timestamps and warnings that vary between versions.
   */
  readonly flags: readonly string[];
  #path: Promise<string> | undefined;

  constructor(name: string, root: string, flags: readonly string[] = []) {
    this.name = name;
    this.root = root;
    this.flags = [`--root=${root}`, '--log=/dev/null', ...flags];
  }

  call(args: readonly string[], options?: CommandOptions): Promise<CommandOutcome> {
    // These two calls can occur for every container, so they take the cheaper way (design 0008).
    return (args[0] === 'start' || args[0] === 'delete' ? tryStartCommand : tryCommand)(
      this.name,
      [...this.flags, ...args],
      options,
    );
  }

  /** Returns the container's config.json. */
  abstract config(container: OciContainer, spec: ContainerSpec, inputs: ConfigInputs): Promise<object>;

  /** Returns the command with which conmon creates the container. conmon requires an absolute path. */
  async createCommand(_container: OciContainer): Promise<CreateCommand> {
    this.#path ??= findTool(this.name);
    return { runc: await this.#path, runcFlags: this.flags };
  }

  /** Starts a container that has been created. `created` is the process that conmon supervises. */
  async start({ cid }: OciContainer, _created: ProcessId): Promise<ContainerStartFailure | undefined> {
    const { exitCode, stderr } = await this.call(['start', cid]);
    return exitCode === 0 ? undefined : { reason: 'ContainerCannotRun', message: stderr.trim() };
  }

  /** Applies `linux.resources` of a config.json to a running container. Returns the error message on failure. */
  async update({ cid }: OciContainer, resources: object): Promise<string | undefined> {
    const { exitCode, stderr } = await this.call(['update', '--resources', '-', cid], {
      input: JSON.stringify(resources),
    });
    return exitCode === 0 ? undefined : stderr.trim();
  }

  /** Signals the container's main process, or all of its processes. Does nothing if it has exited. */
  async kill({ cid }: OciContainer, signal: Signal, toAll: boolean): Promise<void> {
    await this.call(['kill', ...(toAll ? ['--all'] : []), cid, signal]);
  }

  /** Kills the container, and deletes the program's state of it. Returns the error message on failure. */
  async delete({ cid }: OciContainer): Promise<string | undefined> {
    const { exitCode, stderr } = await this.call(['delete', '--force', cid]);
    return exitCode === 0 ? undefined : stderr.trim();
  }

  async status({ cid }: OciContainer): Promise<OciStatus> {
    const { exitCode, stdout } = await this.call(['state', cid]);
    if (exitCode !== 0) return 'absent';
    const { status } = JSON.parse(stdout) as { status: string };
    return status === 'created' || status === 'stopped' ? status : 'running';
  }

  /** Reports whether the kernel has killed any process of the container for lack of memory, which conmon records. */
  sawOomKill(container: OciContainer): boolean {
    return existsSync(join(dirname(container.runDirectory), this.hostOf(container), 'persist', 'oom'));
  }

  /** Runs the command of a probe or lifecycle hook in the container. */
  abstract run(
    container: OciContainer,
    command: readonly string[],
    signal: AbortSignal,
  ): Promise<BoundedOutcome>;

  /** Returns the command line of an interactive exec. */
  abstract exec(container: OciContainer, params: ExecParams): Promise<ExecCommandLine>;

  /** Implements `Runtime.connectInside`. */
  async connectInside(_container: OciContainer, _port: number): Promise<Duplex | undefined> {
    return undefined;
  }

  /** Returns the ID of the container whose host process and cgroup run this container. By default, that is itself. */
  hostOf({ cid }: OciContainer): string {
    return cid;
  }

  /** Ends any process that the program's `delete` command leaves behind. */
  afterDelete(_container: OciContainer): void {}
}

const pollMs = 10;
/** How long a runtime may take to start a command. */
const startTimeoutMs = 10_000;

/**
 * Runs a command in a container. A runtime cannot forward SIGKILL, so an abort calls `kill` with the command's own
 * PID. It first waits for the PID file, because killing the runtime before that would leave the command running.
 */
export function runInContainer(
  { command, args, pidFile, kill }: Required<Pick<ExecCommandLine, 'command' | 'args' | 'pidFile' | 'kill'>>,
  signal: AbortSignal,
): Promise<BoundedOutcome> {
  const killInside = async (runtime: ProcessId): Promise<void> => {
    const killIfStarted = async (): Promise<boolean> => {
      if (!tryOrUndefined(() => isRunning(runtime))) return true;
      const pid = Number(await readFile(pidFile, 'utf8').catch(() => 0));
      if (pid > 0) await kill(pid);
      return pid > 0;
    };
    await poll(killIfStarted, { clock: systemClock, intervalMs: pollMs, timeoutMs: startTimeoutMs });
  };
  return boundedCommand(command, args, {
    signal,
    maxBytes: maxOutputBytes,
    env: toolEnvironment,
    kill: (pid) => killInside(identify(pid)),
  });
}

/** Runs the command of a probe or lifecycle hook with the command line of an interactive exec. */
export async function runThroughExec(
  prepare: (params: ExecParams) => Promise<Parameters<typeof runInContainer>[0]>,
  {
    container,
    command,
    signal,
  }: { container: OciContainer; command: readonly string[]; signal: AbortSignal },
): Promise<BoundedOutcome> {
  const directory = join(container.runDirectory, `run-${randomUUID()}`);
  try {
    mkdirSync(directory, { mode: 0o700 });
    return await runInContainer(await prepare({ args: [...command], terminal: false, directory }), signal);
  } catch (error) {
    return { exitCode: undefined, output: messageOf(error) };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Returns the absolute path of a program, or its name if it is not installed. */
export async function findTool(name: string): Promise<string> {
  if (name.startsWith('/')) return name;
  for (const directory of toolEnvironment.PATH.split(':')) {
    const path = join(directory, name);
    if (await succeeds(access(path, constants.X_OK))) return path;
  }
  return name;
}
