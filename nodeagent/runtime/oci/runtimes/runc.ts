/** runc, and runtimes that behave like it, such as crun. Each container is a group of processes on the node. */
import { randomUUID } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { BoundedOutcome } from '../../../bounded-command.ts';
import { readIfExists } from '../../../cgroup/cgroup-files.ts';
import { type CommandOptions, type CommandOutcome, runCommand } from '../../../command.ts';
import { tryStartCommand } from '../../../start-command.ts';
import { tryWorker, tryWorkerCommand } from '../../../syscalls/workers.ts';
import { isRunning, type ProcessId, signalProcess } from '../../process-id.ts';
import type { ContainerSpec, ContainerStartFailure } from '../../runtime.ts';
import { configJson } from '../config-json.ts';
import { containerProcesses } from '../container-processes.ts';
import { crunProblem } from '../crun-problem.ts';
import type { Mount } from '../device-edits.ts';
import { type ExecCommandLine, type ExecParams, runtimeExec } from '../exec-command-line.ts';
import { rootlessMounts } from '../rootless-mounts.ts';
import {
  type ConfigInputs,
  type OciContainer,
  RuntimeProgram,
  type RuntimeType,
  runInContainer,
} from './container-runtime.ts';

export const runc: RuntimeType = {
  programs: ['runc', 'crun'],
  serves: () => true,
  hasOwnKernel: false,
  async nodeProblem({ name, path }, { isConfigured }) {
    const problem = name === 'crun' ? crunProblem() : undefined;
    if (problem) return problem;
    if (!isConfigured) return undefined;
    const { exitCode, stdout: version } = await tryStartCommand(path, ['--version']);
    if (exitCode !== 0) return `${path} --version failed`;
    return version.startsWith('runsc ')
      ? `${path} is gVisor, so the name must be runsc or gvisor, or start with runsc- or gvisor-`
      : undefined;
  },
  open: ({ path }, root) => new Runc(path, root),
};

/**
 * From this version on, runc reads the ID mappings from the user namespace that it joins. It warns if
 * config.json specifies the mappings too.
 */
const readsJoinedIds = [1, 1, 11];

export class Runc extends RuntimeProgram {
  #version: Promise<string> | undefined;

  /** With crun, every container needs `start` and `delete`, so a worker runs them (design 0008). */
  override call(args: readonly string[], options?: CommandOptions): Promise<CommandOutcome> {
    const isFrequent = args[0] === 'start' || args[0] === 'delete';
    return isFrequent && !options
      ? tryWorkerCommand(this.name, [...this.flags, ...args])
      : super.call(args, options);
  }

  async config(
    _container: OciContainer,
    spec: ContainerSpec,
    { holderPid, ...inputs }: ConfigInputs,
  ): Promise<object> {
    const processes = holderPid === undefined ? {} : { processesOf: holderPid };
    const config = configJson(
      { ...spec, ...processes },
      { ...inputs, needsIdMappings: await this.wantsJoinedIds() },
    ) as { mounts: Mount[] };
    return inputs.host.isRootless ? { ...config, mounts: rootlessMounts(config.mounts, spec) } : config;
  }

  async run(
    { cid, runDirectory }: OciContainer,
    command: readonly string[],
    signal: AbortSignal,
  ): Promise<BoundedOutcome> {
    const pidFile = join(runDirectory, `run-${randomUUID()}.pid`);
    const args = [...this.flags, 'exec', '--pid-file', pidFile, cid, ...command];
    try {
      return await runInContainer(
        { command: this.name, args, pidFile, kill: (pid) => killInContainer({ cid, runDirectory }, pid) },
        signal,
      );
    } finally {
      await rm(pidFile, { force: true });
    }
  }

  exec(container: OciContainer, params: ExecParams): Promise<ExecCommandLine> {
    return runtimeExec(container, params, this);
  }

  /** Returns the runtime name and version, such as `runc://1.1.5`. */
  async version(): Promise<string> {
    this.#version ??= runCommand(this.name, ['--version']);
    const [, name = 'runc', version = 'unknown'] = /^(\w+) version ([^\s+]+)/.exec(await this.#version) ?? [];
    return `${name}://${version}`;
  }

  /** Reports whether this runc version needs ID mappings in config.json to join an existing user namespace. */
  async wantsJoinedIds(): Promise<boolean> {
    const version = /^runc:\/\/(\d+)\.(\d+)\.(\d+)/
      .exec(await this.version())
      ?.slice(1)
      .map(Number);
    if (!version) return true;
    const differing = readsJoinedIds.findIndex((part, at) => part !== version[at]);
    return differing >= 0 && (version[differing] ?? 0) < (readsJoinedIds[differing] ?? 0);
  }
}

/** The runtime of tasks without a RuntimeClass. It is always runc, so `start` can use runc's exec FIFO directly. */
export class DefaultRunc extends Runc {
  override async start(
    container: OciContainer,
    created: ProcessId,
  ): Promise<ContainerStartFailure | undefined> {
    // All that `runc start` does is to read and delete this FIFO. A worker reads it, because the agent can be killed at
    // any time, and an interrupted read would make the container fail.
    const fifo = resolve(this.root, container.cid, 'exec.fifo');
    if (isRunning(created) && (await tryWorker('readFifo', fifo))) return undefined;
    return super.start(container, created);
  }
}

/** Kills a process only if it is in the container, in case the PID was reused. */
async function killInContainer(
  { cid, runDirectory }: Pick<OciContainer, 'cid' | 'runDirectory'>,
  pid: number,
): Promise<void> {
  const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
  const mainPid = Number(readIfExists(join(runDirectory, 'pidfile')));
  if (groups.includes(`/${cid}`) || containerProcesses(mainPid).includes(pid)) signalProcess(pid, 'KILL');
}
