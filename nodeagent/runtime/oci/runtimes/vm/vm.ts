/**
 * Virtual machines: QEMU's microvm, with virtiofsd (docs/design/0143).
 *
 * A task has one machine, which runs in its holder container (hypervisor.ts). The guest's runc runs the other
 * containers, from files that the node exports (shared-files.ts). For each, conmon supervises a process that relays its
 * streams (client-script.ts), so logs, exit codes and restarts of the agent work as they do with runc.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import { sandboxProblemOf } from '../../../../../api/kinds/tasks/sandbox-restrictions.ts';
import {
  emulatedVmHandler,
  isVirtualMachine,
  machineSize,
  virtualMachineSandbox,
  vmHandler,
} from '../../../../../api/kinds/tasks/virtual-machine.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { messageOf } from '../../../../../lib/errors.ts';
import { doublingInterval, poll } from '../../../../../lib/poll.ts';
import type { BoundedOutcome } from '../../../../bounded-command.ts';
import { readIfExists } from '../../../../cgroup/cgroup-files.ts';
import type { CommandOptions, CommandOutcome } from '../../../../command.ts';
import { connectThrough } from '../../../../probes/dial.ts';
import { isRootless } from '../../../../rootless.ts';
import { tryStartCommand } from '../../../../start-command.ts';
import { type ProcessId, signalProcess } from '../../../process-id.ts';
import type { ContainerSpec, ContainerStartFailure, RuntimeHandler, Signal } from '../../../runtime.ts';
import { type ExecCommandLine, type ExecParams, runtimeExec } from '../../exec-command-line.ts';
import {
  type ConfigInputs,
  type CreateCommand,
  findTool,
  type OciContainer,
  type OciStatus,
  type RuntimeType,
  runThroughExec,
} from '../container-runtime.ts';
import { Runc } from '../runc.ts';
import { exportedMounts, guestConfig } from './guest-config.ts';
import { hypervisorSeccomp, hypervisorSpec, lastConsoleLines, prepareHypervisor } from './hypervisor.ts';
import { findInstallation, usesKvm } from './installation.ts';
import { SharedFiles } from './shared-files.ts';

export const virtualMachine: RuntimeType = {
  programs: [],
  serves: isVirtualMachine,
  hasOwnKernel: true,
  hasOwnNetworkStack: () => true,
  machineSize,
  holderSpec: hypervisorSpec,
  async nodeProblem(handler, { hasTaskNetworks }) {
    if (process.arch !== 'x64') return 'virtual machines need an x86-64 node';
    if (isRootless) return 'virtual machines need a node that runs as root';
    if (!hasTaskNetworks) return 'virtual machines need task networks; set --task-cidr';
    if (!existsSync('/dev/net/tun')) return 'virtual machines need /dev/net/tun; load the kernel module tun';
    return findInstallation(handler).then(() => undefined, messageOf);
  },
  async nodeWarning(handler) {
    if (handler.name !== vmHandler || (await usesKvm(handler))) return undefined;
    return 'the node lacks hardware virtualization or a usable /dev/kvm, so QEMU emulates the processor, which is about ten times slower and has one core';
  },
  containerProblem(task, container, { deviceEdits }) {
    if (deviceEdits?.length) return 'devices such as GPUs are not supported in a virtual machine';
    return sandboxProblemOf(virtualMachineSandbox, task, container);
  },
  open: (handler, root) => new VirtualMachines(handler, root),
};

/** An emulated machine needs about 4 s of CPU time to boot, and may have a tenth of a core. */
const bootTimeoutMs = 120_000;
/** How long a guest may take to kill or delete a container, before the node kills the machine. */
const endTimeoutMs = 30_000;
const connectTimeoutMs = 5000;

/** The only container without a `holder` is the holder itself, which the node's runc runs. */
class VirtualMachines extends Runc {
  readonly #handler: RuntimeHandler;

  constructor(handler: RuntimeHandler, root: string) {
    super('runc', join(root, 'runc'));
    this.#handler = handler;
  }

  override async config(container: OciContainer, spec: ContainerSpec, inputs: ConfigInputs): Promise<object> {
    if (!container.holder) return this.#hypervisorConfig(container, spec, inputs);
    const directory = machineDirectory(container);
    const root = { source: inputs.rootPath };
    const { rootPath, mounts } = await new SharedFiles(directory).add(container.cid, {
      root,
      mounts: exportedMounts(spec),
    });
    const { exitCode, stderr } = await this.#ask(container, ['clock'], { timeoutMs: bootTimeoutMs });
    if (exitCode === 0) return guestConfig({ ...spec, mounts }, { ...inputs, rootPath });
    const cause = await this.#bootProblem(container, stderr.trim());
    killMachine(container);
    throw new Error(`the virtual machine did not boot: ${cause}`);
  }

  async #bootProblem(container: OciContainer, clientError: string): Promise<string> {
    if (this.sawOomKill(container)) return 'it ran out of memory';
    const problem = (await lastConsoleLines(machineDirectory(container))) || clientError;
    return (await usesKvm(this.#handler))
      ? `${problem}; if KVM does not work on this node, use the runtime handler ${emulatedVmHandler}`
      : problem;
  }

  async #hypervisorConfig(
    container: OciContainer,
    spec: ContainerSpec,
    inputs: ConfigInputs,
  ): Promise<object> {
    const { args, devices } = await prepareHypervisor(spec, {
      installation: await findInstallation(this.#handler),
      hasKvm: await usesKvm(this.#handler),
      directory: machineDirectory(container),
      template: join(dirname(this.root), 'system'),
    });
    const seccomp = inputs.seccomp && hypervisorSeccomp(inputs.seccomp);
    return super.config(container, { ...spec, args }, { ...inputs, devices, seccomp });
  }

  override async createCommand(container: OciContainer): Promise<CreateCommand> {
    if (!container.holder) return super.createCommand(container);
    const flags = [...clientFlags(container), `--oom-file=${oomFile(container)}`];
    return { runc: await findTool('perl'), runcFlags: flags, timeoutMs: bootTimeoutMs };
  }

  override async start(
    container: OciContainer,
    created: ProcessId,
  ): Promise<ContainerStartFailure | undefined> {
    if (!container.holder) return super.start(container, created);
    const problem = await this.#problemWith(container, ['start', container.cid]);
    return problem === undefined ? undefined : { reason: 'ContainerCannotRun', message: problem };
  }

  override update(container: OciContainer, resources: object): Promise<string | undefined> {
    if (!container.holder) return super.update(container, resources);
    const { cpu, memory, pids } = resources as { cpu: object; memory?: { limit: number }; pids: object };
    // The guest has no swap, and its CPUs are not the node's.
    const input = JSON.stringify({
      cpu: { ...cpu, cpus: undefined },
      memory: { limit: memory?.limit },
      pids,
    });
    return this.#problemWith(container, ['update', '--resources', '-', container.cid], { input });
  }

  /** A container can ignore SIGKILL if it controls the guest's kernel, or if that hangs. The machine then ends. */
  override async kill(container: OciContainer, signal: Signal, toAll: boolean): Promise<void> {
    if (!container.holder) return super.kill(container, signal, toAll);
    const words = ['kill', ...(toAll ? ['--all'] : []), container.cid, signal];
    const asked = this.#ask(container, words, { timeoutMs: endTimeoutMs });
    if (signal === 'KILL' && !(await relayEnds(container))) killMachine(container);
    await asked;
  }

  override async delete(container: OciContainer): Promise<string | undefined> {
    if (!container.holder) return super.delete(container);
    await this.#ask(container, ['delete', '--force', container.cid], { timeoutMs: endTimeoutMs });
    if (!(await relayEnds(container))) killMachine(container);
    if (!(await relayEnds(container))) return 'the virtual machine does not end';
    await new SharedFiles(machineDirectory(container)).remove(container.cid);
    return undefined;
  }

  override async status(container: OciContainer): Promise<OciStatus> {
    if (!container.holder) return super.status(container);
    if (!existsSync(join(container.runDirectory, 'pidfile'))) return 'absent';
    if (!hasRelay(container)) return 'stopped';
    const { stdout } = await this.#ask(container, ['state', container.cid]);
    return /"status": *"created"/.test(stdout) ? 'created' : 'running';
  }

  override sawOomKill(container: OciContainer): boolean {
    return existsSync(oomFile(container)) || super.sawOomKill(container);
  }

  override run(
    container: OciContainer,
    command: readonly string[],
    signal: AbortSignal,
  ): Promise<BoundedOutcome> {
    return runThroughExec((params) => this.exec(container, params), { container, command, signal });
  }

  override async exec(
    container: OciContainer,
    params: ExecParams,
  ): Promise<ExecCommandLine & Required<Pick<ExecCommandLine, 'kill'>>> {
    const how = { name: clientOf(container), root: `${machinePid(container)}`, wrapper: ['perl'] };
    // The PID is that of the client. The guest kills the command when its connection ends.
    return {
      ...(await runtimeExec(container, params, how)),
      kill: async (pid) => signalProcess(pid, 'KILL'),
    };
  }

  override connectInside(container: OciContainer, port: number): Promise<Duplex | undefined> {
    const relay = {
      command: 'perl',
      args: [...clientFlags(container), 'connect', `${port}`],
      peer: `port ${port}`,
    };
    const giveUp = new AbortController();
    const limit = systemClock.after(connectTimeoutMs, () => giveUp.abort());
    return connectThrough(relay, giveUp.signal)
      .catch(() => undefined)
      .finally(() => limit.cancel());
  }

  override hostOf({ cid, holder }: OciContainer): string {
    return holder ?? cid;
  }

  #ask(container: OciContainer, words: readonly string[], options?: CommandOptions): Promise<CommandOutcome> {
    return tryStartCommand('perl', [...clientFlags(container), ...words], options);
  }

  async #problemWith(
    container: OciContainer,
    words: readonly string[],
    options?: CommandOptions,
  ): Promise<string | undefined> {
    const { exitCode, stderr } = await this.#ask(container, words, options);
    return exitCode === 0 ? undefined : stderr.trim().slice(0, 1000);
  }
}

const holderDirectory = ({ cid, holder, runDirectory }: OciContainer): string =>
  join(dirname(runDirectory), holder ?? cid);
const machineDirectory = (container: OciContainer): string => join(holderDirectory(container), 'vm');
const clientOf = (container: OciContainer): string => join(machineDirectory(container), 'system/client.pl');
const clientFlags = (container: OciContainer): string[] => [
  clientOf(container),
  `--root=${machinePid(container)}`,
];
const oomFile = ({ runDirectory }: OciContainer): string => join(runDirectory, 'guest-oom');

/** Returns the PID of the machine's QEMU, or -1 if that has ended. */
function machinePid(container: OciContainer): number {
  const pid = Number(readIfExists(join(holderDirectory(container), 'pidfile')));
  return readIfExists(`/proc/${pid}/cgroup`).includes(`/${container.holder}`) ? pid : -1;
}

function killMachine(container: OciContainer): void {
  const pid = machinePid(container);
  if (pid > 0) signalProcess(pid, 'KILL');
}

/** Reports whether the process that relays the container's streams still runs. */
function hasRelay({ runDirectory }: OciContainer): boolean {
  const pidFile = join(runDirectory, 'pidfile');
  return readIfExists(`/proc/${Number(readIfExists(pidFile))}/cmdline`).includes(pidFile);
}

async function relayEnds(container: OciContainer): Promise<boolean> {
  const polling = { clock: systemClock, intervalMs: doublingInterval(10, 500), timeoutMs: endTimeoutMs };
  return (await poll(() => !hasRelay(container), polling)) === true;
}
