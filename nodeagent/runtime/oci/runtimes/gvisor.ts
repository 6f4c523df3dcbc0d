/**
 * gVisor, whose program is runsc (docs/design/0096).
 *
 * A task has one sandbox, which its holder container owns (process-holders.ts). The other containers are not
 * processes of the node, so conmon cannot wait for them. It supervises a monitor process instead.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gvisorSandbox, isGvisor, usesNetstack } from '../../../../api/kinds/tasks/gvisor.ts';
import { sandboxProblemOf } from '../../../../api/kinds/tasks/sandbox-restrictions.ts';
import { shellQuoted } from '../../../../lib/shell-quote.ts';
import type { BoundedOutcome } from '../../../bounded-command.ts';
import { readIfExists } from '../../../cgroup/cgroup-files.ts';
import { tryCommand } from '../../../command.ts';
import { isRootless } from '../../../rootless.ts';
import { tryStartCommand } from '../../../start-command.ts';
import { type ProcessId, signalProcess } from '../../process-id.ts';
import type { ContainerSpec, ContainerStartFailure } from '../../runtime.ts';
import { configJson } from '../config-json.ts';
import type { Mount } from '../device-edits.ts';
import { type ExecCommandLine, type ExecParams, runtimeExec } from '../exec-command-line.ts';
import { lastMessage } from '../exec-process.ts';
import {
  type ConfigInputs,
  type CreateCommand,
  type OciContainer,
  RuntimeProgram,
  type RuntimeType,
  runThroughExec,
} from './container-runtime.ts';

export const gvisor: RuntimeType = {
  programs: ['runsc'],
  serves: isGvisor,
  hasOwnKernel: true,
  hasOwnNetworkStack: usesNetstack,
  takesAddresses: usesNetstack,
  async nodeProblem({ name, path }, { hasTaskNetworks }) {
    if (isRootless) return 'gVisor needs a node that runs as root';
    if (!hasTaskNetworks) return 'gVisor needs task networks; set --task-cidr';
    const { exitCode, stdout: version } = await tryStartCommand(path, ['--version']);
    if (exitCode !== 0) return `${path} --version failed`;
    if (!version.startsWith('runsc ')) return `the name is reserved for gVisor, but ${path} is not runsc`;
    return (usesNetstack(name) && (await netstackProblem(version))) || sandboxProblem(path);
  },
  containerProblem(task, container, { deviceEdits }) {
    if (deviceEdits?.length) return 'devices such as GPUs are not supported under gVisor';
    return sandboxProblemOf(gvisorSandbox, task, container);
  },
  open: ({ name, path }, root) => new Runsc(path, root, usesNetstack(name) ? [] : ['--network=host']),
};

interface OciConfig {
  mounts: Mount[];
  linux: { cgroupsPath: string; namespaces: { type: string }[] };
}

/**
 * Creates the container, and starts the monitor process in the background. The monitor runs `runsc start`, because
 * the container inherits that command's standard streams. It does so once the `start` FIFO has a reader. It exits
 * with the container's exit code, or with 137 if the sandbox dies.
 */
const monitorScript = `
directory=\${0%/*} cid=$1
shift
runsc "$@" && mkfifo -m 600 "$directory/start" || exit
exec 3<&0
(
  trap '' PIPE
  {
    runsc --log="$directory/start.log" --log-format=json start "$cid" <&3 3<&- 4>&- || exit 128
    echo started >&4
  } 4>"$directory/start"
  exec 3<&- >/dev/null 2>&1
  code=$(runsc wait "$cid" | sed -n 's/.*"exitStatus": *\\([0-9]*\\).*/\\1/p')
  exit "\${code:-137}"
) &
printf %s $! >"$directory/pidfile"
`;

/** The only container without a `holder` is the holder itself, which runsc runs as the sandbox. */
class Runsc extends RuntimeProgram {
  async config(
    { holder: sandbox }: OciContainer,
    spec: ContainerSpec,
    inputs: ConfigInputs,
  ): Promise<object> {
    const config = configJson(spec, inputs) as OciConfig;
    const { mounts, linux } = config;
    const { cgroupsPath } = linux;
    const { cpus } = spec.limits;
    // A container without a PID namespace joins that of the holder.
    const types = ['network', ...(spec.sharedProcesses ? [] : ['pid'])];
    const namespaces = linux.namespaces.filter(({ type }) => types.includes(type));
    return {
      ...config,
      // runsc rejects `rro`. Its read-only mounts always include their submounts.
      mounts: mounts.map((mount) => ({ ...mount, options: mount.options.filter((one) => one !== 'rro') })),
      // Set no limits here, because the task's cgroup limits the whole sandbox.
      linux: sandbox ? { namespaces } : { namespaces, cgroupsPath, resources: { cpu: { cpus } } },
      annotations: {
        'io.kubernetes.cri.container-type': sandbox ? 'container' : 'sandbox',
        'io.kubernetes.cri.sandbox-id': sandbox,
      },
    };
  }

  override async createCommand(container: OciContainer): Promise<CreateCommand> {
    if (!container.holder) return super.createCommand(container);
    const script = join(container.runDirectory, 'monitor');
    const runsc = [this.name, ...this.flags].map(shellQuoted).join(' ');
    writeFileSync(script, `runsc() { ${runsc} "$@"; }${monitorScript}`, { mode: 0o600 });
    return { runc: '/bin/sh', runcFlags: [script, container.cid] };
  }

  override async start(
    container: OciContainer,
    created: ProcessId,
  ): Promise<ContainerStartFailure | undefined> {
    const { holder, runDirectory } = container;
    if (!holder) return super.start(container, created);
    const { stdout } = await tryCommand('cat', [join(runDirectory, 'start')]);
    if (stdout.trim() === 'started') return undefined;
    const message = lastMessage(readIfExists(join(runDirectory, 'start.log')));
    return {
      reason: 'ContainerCannotRun',
      message:
        message ||
        'the gVisor sandbox did not respond; check that the CPU and memory limits leave room for it',
    };
  }

  /** Does nothing for a container inside a sandbox, because only the task's cgroup limits it. */
  override async update(container: OciContainer, resources: object): Promise<string | undefined> {
    return container.holder ? undefined : super.update(container, resources);
  }

  /** Uses the command line of `exec`, because runsc runs a command as root unless it gets a process file. */
  run(container: OciContainer, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome> {
    return runThroughExec((params) => this.exec(container, params), { container, command, signal });
  }

  async exec(
    container: OciContainer,
    params: ExecParams,
  ): Promise<ExecCommandLine & Required<Pick<ExecCommandLine, 'kill'>>> {
    const { name, root } = this;
    const line = await runtimeExec(container, params, {
      name,
      root,
      // runsc passes its own terminal to the command, whereas runc creates a second one that echoes.
      wrapper: params.terminal ? ['sh', '-c', 'stty echo; exec "$@"', 'sh'] : [],
      execFlags: (pidFile) => ['--internal-pid-file', pidFile],
    });
    return {
      ...line,
      kill: (pid) => tryCommand(name, ['--root', root, 'kill', `--pid=${pid}`, container.cid, 'KILL']),
    };
  }

  override hostOf({ cid, holder }: OciContainer): string {
    return holder ?? cid;
  }

  /** Kills the monitor process, which would wait forever if the container never started. */
  override afterDelete({ holder, runDirectory }: OciContainer): void {
    if (!holder) return;
    const pid = Number(readIfExists(join(runDirectory, 'pidfile')));
    if (readIfExists(`/proc/${pid}/cmdline`).includes(join(runDirectory, 'monitor')))
      signalProcess(pid, 'KILL');
  }
}

/** The timeout for the gVisor self-test. It is short, because the agent does not renew its lease meanwhile. */
const trialTimeoutMs = 10_000;

/**
 * Runs a shell in a sandbox without a network, and returns why that failed. The version of runsc does not tell whether
 * it works with a node's CPU, kernel and ptrace policy (https://github.com/google/gvisor/issues/9750).
 */
export async function sandboxProblem(runsc: string): Promise<string | undefined> {
  // Fork and handle a signal, so that gVisor saves and restores the CPU state, whose size depends on the CPU model.
  const script = 'trap "exit 0" USR1; /bin/true && kill -USR1 $$; exit 1';
  const args = ['--network=none', '--ignore-cgroups', 'do', '/bin/sh', '-c', script];
  const { exitCode, stderr } = await tryStartCommand(runsc, args, { cwd: '/', timeoutMs: trialTimeoutMs });
  if (exitCode === 0) return undefined;
  const [reason] = stderr.trim().split('\n');
  return `${runsc} cannot run a sandbox on this machine (exit code ${exitCode ?? 'none'}): ${reason}; try a current release of gVisor`;
}

/**
 * An older runsc refuses a network namespace that has the sysctl net.core.rmem_default, which recent kernels show
 * in all of them (https://github.com/google/gvisor/issues/10704).
 */
async function netstackProblem(version: string): Promise<string | undefined> {
  const [date] = /\b20\d{6}\b/.exec(version) ?? [];
  if (date === undefined || date >= '20240801') return undefined;
  const { exitCode } = await tryStartCommand('unshare', [
    '--net',
    'test',
    '-e',
    '/proc/sys/net/core/rmem_default',
  ]);
  if (exitCode !== 0) return undefined;
  return `the network stack of runsc ${date} does not start on this kernel; install a current release of gVisor`;
}
