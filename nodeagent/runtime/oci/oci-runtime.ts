/**
 * The `oci` driver runs containers with runc, each supervised by its own conmon process. It keeps its files
 * in the agent's persistent directory (<root>) and in its run directory (<run>):
 *
 *   <root>/c/<cid>/    the container's OCI bundle: config.json and the root file system
 *   <run>/c/<cid>/     the container's PID and start time, and whether it was OOM-killed
 *   <run>/exits/<cid>  the container's exit code
 *   <run>/runc/        runc's own state for all containers
 *   <run>/handlers/    the same for the runtimes that RuntimeClasses select
 *
 * Invariant: the bundle is created first and deleted last, so a listing of containers never misses one.
 */
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { access, open, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ExecRequest } from '../../../api/meta/streams/stream-requests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { poll } from '../../../lib/poll.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import { type BoundedOutcome, boundedCommand } from '../../bounded-command.ts';
import { toolEnvironment } from '../../command.ts';
import type { ContainerLimits } from '../../task/limits.ts';
import { removeTaskDirectory } from '../../volumes/task-directory.ts';
import type { Attachment, Command } from '../command.ts';
import { ExitFiles } from '../exit-files.ts';
import { identify, isRunning, type ProcessId, signalProcess } from '../process-id.ts';
import {
  type AttachStreamOptions,
  type ContainerSpec,
  type ContainerStartFailure,
  type ContainerState,
  maxOutputBytes,
  type Runtime,
  type RuntimeHandler,
  type Signal,
} from '../runtime.ts';
import { attachBy } from './attach-command.ts';
import { configJson, defaultSecurity, linuxResources } from './config-json.ts';
import { createUnderConmon } from './conmon.ts';
import { chownStdioPipes } from './container-streams.ts';
import { deviceParts } from './device-edits.ts';
import { runcExec } from './exec-command-line.ts';
import { readExecFifo } from './exec-fifo.ts';
import { ExecProcess } from './exec-process.ts';
import { type HostFacts, readHostFacts, withPrivatePaths } from './host-facts.ts';
import { imageVolumes } from './image-volumes.ts';
import type { PrivateFileScan } from './private-file-scan.ts';
import { needsHolder, ProcessHolders } from './process-holders.ts';
import { prepareContainerFiles, type RootfsOptions } from './root-filesystem.ts';
import { Runc } from './runc.ts';
import { killMonitor, monitorCommand, runscConfig, startThroughMonitor } from './runsc.ts';
import { chosenSeccomp } from './seccomp-choice.ts';

export interface OciRuntimeOptions {
  rootDirectory: string;
  /**
   * The directory for runtime state. Its path must be short, because Unix socket paths are limited to 108
   * characters.
   */
  runDirectory: string;
  logger: Logger;
  /** The directory of Localhost seccomp profiles. Defaults to `seccomp` under the root directory. */
  seccompDirectory?: string;
  runc?: string;
  conmon?: string;
  /**
   * The background scanner that searches all of /usr for files that ordinary users cannot read. Containers
   * without an image see the host's /usr, so the runtime hides those files from them. Without a scanner, only
   * the usual locations of keys and configuration are searched. The runtime stops the scanner when it closes.
   */
  privateFiles?: PrivateFileScan;
}

/** The numeric value of SOCK_SEQPACKET on Linux. socat needs the socket type as a number. */
const seqPacket = 5;
const pollMs = 10;
/** How long runc may take to start a command. */
const startTimeoutMs = 10_000;

export class OciRuntime implements Runtime {
  readonly name = 'oci';
  readonly logRotation = 'reopen';
  readonly #options: OciRuntimeOptions & { runc: string; conmon: string; seccompDirectory: string };
  readonly #runc: Runc;
  readonly #exits: ExitFiles;
  readonly #holders: ProcessHolders;
  #host: Promise<HostFacts> | undefined;
  #execsReady: Promise<void> | undefined;

  constructor(options: OciRuntimeOptions) {
    const seccompDirectory = join(options.rootDirectory, 'seccomp');
    this.#options = { runc: 'runc', conmon: 'conmon', seccompDirectory, ...options };
    this.#runc = new Runc(this.#options.runc, join(options.runDirectory, 'runc'));
    this.#exits = new ExitFiles(join(options.runDirectory, 'exits'), { logger: options.logger });
    this.#holders = new ProcessHolders({ runtime: this, rootDirectory: options.rootDirectory });
  }

  version(): Promise<string> {
    return this.#runc.version();
  }

  async create(spec: ContainerSpec): Promise<ContainerStartFailure | undefined> {
    const places = this.#createDirectories(spec);
    const { bundle } = places;
    if (spec.handler) this.#saveHandler(spec.cid, spec.handler);
    const runc = this.#runtimeFor(spec.handler);
    const holder = needsHolder(spec) && (await this.#holders.ensure(spec));
    if (holder && !('pid' in holder)) return holder;
    const { root } = spec;
    const wanted = [...(await imageVolumes(spec, bundle)), ...spec.mounts];
    const { mounts, ...files } = await prepareContainerFiles({ root, mounts: wanted }, places);
    const host = await withPrivatePaths(await this.#hostFacts(), spec.root, this.#options.privateFiles);
    const directory = this.#options.seccompDirectory;
    const seccomp = await chosenSeccomp(spec.security ?? defaultSecurity, { host, directory });
    if (seccomp && 'reason' in seccomp) return seccomp;
    const devices = await deviceParts(spec.deviceEdits ?? [], spec.user);
    const processes = holder && !runc.isGvisor ? { processesOf: holder.pid } : {};
    const needsIdMappings = !runc.isGvisor && (await runc.wantsJoinedIds());
    const surroundings = { ...files, host, devices, seccomp, needsIdMappings };
    const common = configJson({ ...spec, ...processes, mounts }, surroundings);
    const sandbox = this.#sandboxOf(spec.cid);
    const config = JSON.stringify(runc.isGvisor ? runscConfig(common, spec, sandbox) : common);
    // Make the container's config.json readable only by its owner, because the environment variables in it
    // may contain secrets.
    writeFileSync(join(bundle, 'config.json'), config, { mode: 0o600 });
    const refusal = await createUnderConmon({
      conmon: this.#options.conmon,
      ...(sandbox
        ? monitorCommand(runc, spec.cid, this.#runDirectory(spec.cid))
        : { runc: await runc.path(), runcFlags: runc.flags }),
      cid: spec.cid,
      bundle,
      logPath: spec.logPath,
      exitDirectory: this.#exits.directory,
      socketDirectory: this.#socketDirectory,
      runDirectory: this.#runDirectory(spec.cid),
      terminal: spec.terminal ?? false,
      stdin: spec.stdin,
    });
    if (!refusal && spec.userRange) await chownStdioPipes(this.#createdPid(spec.cid), spec);
    return refusal;
  }

  /** Records a container's runtime, so that a later agent can manage the container whatever its flags are. */
  #saveHandler(cid: string, handler: RuntimeHandler): void {
    const file = this.#handlerFile(cid);
    writeFileSync(`${file}.part`, JSON.stringify(handler));
    renameSync(`${file}.part`, file);
  }

  #runtimeOf(cid: string): Runc {
    const file = this.#handlerFile(cid);
    return this.#runtimeFor(existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined);
  }

  #runtimeFor(handler: RuntimeHandler | undefined): Runc {
    if (!handler) return this.#runc;
    const { name, path } = handler;
    return new Runc(path, join(this.#options.runDirectory, 'handlers', name), name);
  }

  /** Returns the ID of the holder in whose gVisor sandbox the container runs, if any. */
  #sandboxOf(cid: string): string | undefined {
    return this.#runtimeOf(cid).isGvisor ? this.#holders.of(cid) : undefined;
  }

  /** Creates a container's directories on the node, starting with the container's OCI bundle directory. */
  #createDirectories({ cid, logPath, userRange, networkNamespace }: ContainerSpec): RootfsOptions {
    const [bundle, runDirectory] = [this.#bundle(cid), this.#runDirectory(cid)];
    const mounts = join(runDirectory, 'mounts');
    // Make the directories above the container's root searchable by all users. With a user namespace, the
    // container's init process is unprivileged on the host and could not reach its root otherwise.
    for (const open of [bundle, mounts]) mkdirSync(open, { recursive: true, mode: 0o711 });
    for (const way of [this.#options.runDirectory, dirname(runDirectory)]) chmodSync(way, 0o711);
    const closed = [
      join(runDirectory, 'persist'),
      this.#exits.directory,
      this.#socketDirectory,
      dirname(logPath),
    ];
    for (const directory of closed) mkdirSync(directory, { recursive: true, mode: 0o700 });
    return { bundle, mounts, userRange, needsSysfs: networkNamespace?.users === undefined };
  }

  #hostFacts(): Promise<HostFacts> {
    this.#host ??= readHostFacts();
    return this.#host;
  }

  #createdPid(cid: string): number {
    return Number(readFileSync(join(this.#runDirectory(cid), 'pidfile'), 'utf8'));
  }

  async start(cid: string): Promise<{ pid: number } | ContainerStartFailure> {
    const pid = this.#createdPid(cid);
    const identity = identify(pid);
    const sandbox = this.#sandboxOf(cid);
    const failure = await (sandbox
      ? startThroughMonitor(this.#runDirectory(cid))
      : this.#startProcess(cid, identity));
    if (failure) return failure;
    writeFileSync(this.#identityFile(cid), JSON.stringify(identity));
    // The agent reads the task's network counters through this process.
    return { pid: (sandbox && this.#identity(sandbox)?.pid) || pid };
  }

  async #startProcess(cid: string, identity: ProcessId): Promise<ContainerStartFailure | undefined> {
    const runc = this.#runtimeOf(cid);
    if (runc === this.#runc && isRunning(identity) && (await readExecFifo(runc.root, cid))) return undefined;
    const { exitCode, stderr } = await runc.call(['start', cid]);
    return exitCode === 0 ? undefined : { reason: 'ContainerCannotRun', message: stderr.trim() };
  }

  async signal(cid: string, signal: Signal): Promise<void> {
    // Ignore the result: `runc kill` fails only if the container has already exited.
    await this.#runtimeOf(cid).call(['kill', cid, signal]);
  }

  async update(cid: string, limits: ContainerLimits): Promise<string | undefined> {
    // Only the task's cgroup limits a sandbox.
    if (this.#sandboxOf(cid)) return undefined;
    const options = { input: JSON.stringify(linuxResources(limits, await this.#hostFacts())) };
    const { exitCode, stderr } = await this.#runtimeOf(cid).call(
      ['update', '--resources', '-', cid],
      options,
    );
    return exitCode === 0 ? undefined : stderr.trim();
  }

  async run(cid: string, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome> {
    const runc = this.#runtimeOf(cid);
    if (runc.isGvisor) return this.#runInSandbox(cid, command, signal);
    const pidFile = join(this.#runDirectory(cid), `run-${randomUUID()}.pid`);
    const args = [...runc.flags, 'exec', '--pid-file', pidFile, cid, ...command];
    try {
      return await boundedCommand(runc.name, args, {
        signal,
        maxBytes: maxOutputBytes,
        env: toolEnvironment,
        // runc cannot forward SIGKILL to the command that it runs inside the container. Kill that command
        // directly, by its own PID.
        kill: (pid) => killInside({ pidFile, runc: identify(pid) }, (inner) => killInCgroup(cid, inner)),
      });
    } finally {
      await rm(pidFile, { force: true });
    }
  }

  /** Uses the command line of `exec`, because runsc runs a command as root unless it gets a process file. */
  async #runInSandbox(cid: string, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome> {
    const directory = join(this.#runDirectory(cid), `run-${randomUUID()}`);
    try {
      mkdirSync(directory, { mode: 0o700 });
      const prepare = runcExec(dirname(this.#bundle(cid)), this.#runtimeOf(cid));
      const line = await prepare(cid, { args: [...command], terminal: false, directory });
      return await boundedCommand(line.command, line.args, {
        signal,
        maxBytes: maxOutputBytes,
        env: toolEnvironment,
        kill: (pid) => killInside({ pidFile: line.pidFile, runc: identify(pid) }, line.kill!),
      });
    } catch (error) {
      return { exitCode: undefined, output: messageOf(error) };
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  async delete(cid: string): Promise<void> {
    this.#wakeConmon(cid);
    const holder = this.#holders.of(cid);
    const { exitCode, stderr } = await this.#runtimeOf(cid).call(['delete', '--force', cid]);
    const identity = exitCode === 0 ? undefined : this.#identity(cid);
    const sandbox = this.#sandboxOf(cid);
    if (identity && isRunning(identity)) {
      // Keep the files of a container that is still running, or the agent would lose track of it.
      if (!sandbox) throw new Error(`failed to kill container ${cid}: ${stderr.trim()}`);
      // The sandbox does not respond, so the container can end only together with it.
      await this.#holders.kill(sandbox);
    }
    if (sandbox) killMonitor(this.#runDirectory(cid));
    await rm(join(this.#socketDirectory, cid), { recursive: true, force: true });
    await removeTaskDirectory(this.#runDirectory(cid));
    await this.#exits.remove(cid);
    await removeTaskDirectory(this.#bundle(cid));
    await this.#holders.release(holder);
  }

  async state(cid: string): Promise<ContainerState> {
    const identity = this.#identity(cid);
    // conmon, the container's supervisor, writes the exit code to a file shortly after the container exits.
    // Until that file exists, treat the container as running as long as conmon is alive.
    const isWatched = (identity && isRunning(identity)) || this.#wakeConmon(cid);
    const exit = this.#exits.read(cid);
    if (exit) return { status: 'exited', ...exit, oomKilled: await this.#wasOomKilled(cid, exit.exitCode) };
    return identity && isWatched
      ? { status: 'running', pid: identity.pid }
      : this.#stateFromRunc(cid, isWatched);
  }

  /**
   * Sends SIGCONT to conmon, the process that monitors the container. If conmon stayed suspended, it would
   * never record the container's exit. Returns false if the conmon process does not exist.
   */
  #wakeConmon(cid: string): boolean {
    try {
      const pid = readFileSync(join(this.#runDirectory(cid), 'conmon.pid'), 'utf8').trim();
      if (readFileSync(`/proc/${pid}/comm`, 'utf8') !== 'conmon\n') return false;
      return process.kill(Number(pid), 'SIGCONT');
    } catch {
      return false;
    }
  }

  filesOf(cid: string): string {
    return this.#bundle(cid);
  }

  async list(): Promise<string[]> {
    const directories = [join(this.#options.rootDirectory, 'c'), join(this.#options.runDirectory, 'c')];
    const found = await Promise.all(directories.map((directory) => readdir(directory).catch(() => [])));
    return this.#holders.withoutHolders([...new Set([...found.flat(), ...(await this.#exits.list())])]);
  }

  async exec(cid: string, request: ExecRequest): Promise<Command> {
    const { rootDirectory, runDirectory } = this.#options;
    const directory = join(runDirectory, 'x');
    // On the first exec request, delete the files that a previous agent process left in the directory for
    // exec commands.
    this.#execsReady ??= rm(directory, { recursive: true, force: true });
    await this.#execsReady;
    const prepare = runcExec(join(rootDirectory, 'c'), this.#runtimeOf(cid));
    return ExecProcess.start(cid, request, { prepare, directory, clock: systemClock });
  }

  /**
   * Attaches to a container through the socket of conmon, the process that supervises the container. Node.js
   * does not support the socket's type (SOCK_SEQPACKET), so this method runs socat to connect to it.
   */
  async attach(cid: string, { stdin, tty }: AttachStreamOptions): Promise<Attachment> {
    const path = join(this.#socketDirectory, cid, 'attach').replaceAll(/[\\,:!]/g, '\\$&');
    const line = { command: 'socat', args: ['STDIO', `UNIX-CONNECT:${path},socktype=${seqPacket}`] };
    const resize = ({ rows, columns }: TerminalSize): Promise<void> =>
      this.#control(cid, `1 ${rows} ${columns}\n`);
    return attachBy(stdin ? line : undefined, tty ? resize : async () => {});
  }

  reopenLog(cid: string): Promise<void> {
    return this.#control(cid, '2 0 0\n');
  }

  async #control(cid: string, order: string): Promise<void> {
    // Open the control FIFO in non-blocking mode. Its reader, conmon, may have exited, and a blocking open
    // would then wait forever.
    const flags = constants.O_WRONLY | constants.O_NONBLOCK;
    const control = await open(join(this.#bundle(cid), 'ctl'), flags);
    await control.write(order).finally(() => control.close());
  }

  watchExits(listener: (cid: string) => void): Promise<void> {
    return this.#exits.watch(listener);
  }

  async close(): Promise<void> {
    await Promise.all([this.#exits.close(), this.#options.privateFiles?.stop()]);
  }

  /**
   * Gets a container's state by running `runc state`. It is faster to read `process.json`, in which the agent
   * records the container's process. This method is therefore used only if that file has not been written
   * yet, or if the process has exited.
   */
  async #stateFromRunc(cid: string, isWatched: boolean): Promise<ContainerState> {
    const { exitCode, stdout } = await this.#runtimeOf(cid).call(['state', cid]);
    if (exitCode !== 0) return { status: 'absent' };
    const { status, pid } = JSON.parse(stdout) as { status: string; pid: number };
    if (status === 'created') return { status };
    if (status === 'stopped')
      return isWatched ? { status: 'running', pid: this.#createdPid(cid) } : { status: 'absent' };
    writeFileSync(this.#identityFile(cid), JSON.stringify(identify(this.#createdPid(cid))));
    return { status: 'running', pid };
  }

  #identity(cid: string): ProcessId | undefined {
    try {
      return JSON.parse(readFileSync(this.#identityFile(cid), 'utf8'));
    } catch {
      return undefined;
    }
  }

  /**
   * Reports whether the container's main process was OOM-killed. conmon creates an `oom` file when any
   * process in the container is OOM-killed. The file alone is therefore not enough: the exit code must also
   * be 137.
   */
  async #wasOomKilled(cid: string, exitCode: number): Promise<boolean> {
    if (exitCode !== 137) return false;
    return access(join(this.#runDirectory(this.#sandboxOf(cid) ?? cid), 'persist', 'oom')).then(
      () => true,
      () => false,
    );
  }

  get #socketDirectory(): string {
    return join(this.#options.runDirectory, 's');
  }

  #bundle(cid: string): string {
    return join(this.#options.rootDirectory, 'c', cid);
  }

  #runDirectory(cid: string): string {
    return join(this.#options.runDirectory, 'c', cid);
  }

  #handlerFile(cid: string): string {
    return join(this.#runDirectory(cid), 'handler.json');
  }

  #identityFile(cid: string): string {
    return join(this.#runDirectory(cid), 'process.json');
  }
}

/**
 * Kills an exec command inside a container. First waits for runc to write the command's PID file, because
 * killing runc before that would leave the command running.
 */
async function killInside(
  { pidFile, runc }: { pidFile: string; runc: ProcessId },
  kill: (pid: number) => Promise<unknown>,
): Promise<void> {
  const killIfStarted = async (): Promise<boolean> => {
    if (!isRunning(runc)) return true;
    const pid = Number(await readFile(pidFile, 'utf8').catch(() => 0));
    if (pid > 0) await kill(pid);
    return pid > 0;
  };
  await poll(killIfStarted, { clock: systemClock, intervalMs: pollMs, timeoutMs: startTimeoutMs });
}

/** Kills a process only if it is in the container's cgroup, in case the PID was reused. */
async function killInCgroup(cid: string, pid: number): Promise<void> {
  const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
  if (groups.includes(`/${cid}`)) signalProcess(pid, 'KILL');
}
