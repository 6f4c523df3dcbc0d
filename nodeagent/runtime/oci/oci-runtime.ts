/**
 * The `oci` driver runs containers with an OCI runtime (runtimes/), each supervised by its own conmon process.
 * It keeps its files in the agent's persistent directory (<root>) and in its run directory (<run>):
 *
 *   <root>/c/<cid>/    the container's OCI bundle: config.json and the root file system
 *   <run>/c/<cid>/     the container's PID and start time, and whether it was OOM-killed
 *   <run>/exits/<cid>  the container's exit code
 *   <run>/runc/        runc's own state for all containers
 *   <run>/handlers/    the same for the runtimes that RuntimeClasses select
 *
 * Invariant: the bundle is created first and deleted last, so a listing of containers never misses one.
 */
import { chmodSync, constants, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open, readdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import type { ExecRequest } from '../../../api/meta/streams/stream-requests.ts';
import { systemClock } from '../../../lib/clock.ts';
import { ifMissing } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { doublingInterval, poll } from '../../../lib/poll.ts';
import { readStateSync, writeStateSync } from '../../../lib/state-file.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import type { BoundedOutcome } from '../../bounded-command.ts';
import { BuilderProfile } from '../../builds/apparmor-profile.ts';
import { withRealParent } from '../../mounts.ts';
import type { ContainerLimits } from '../../task/limits.ts';
import { removeScratchDirectory } from '../../volumes/task-directory.ts';
import type { Attachment, Command } from '../command.ts';
import { type Exit, ExitFiles } from '../exit-files.ts';
import { identify, isRunning, type ProcessId, signalProcess } from '../process-id.ts';
import type {
  AttachStreamOptions,
  ContainerSpec,
  ContainerStartFailure,
  ContainerState,
  Runtime,
  RuntimeHandler,
  Signal,
} from '../runtime.ts';
import { isHolderId } from '../shared-processes.ts';
import { attachBy } from './attach-command.ts';
import { defaultSecurity, linuxResources, ociJson } from './config-json.ts';
import { createUnderConmon, signalConmon } from './conmon.ts';
import { killMarkedProcesses, markProcesses } from './container-processes.ts';
import { chownStdioPipes } from './container-streams.ts';
import { deviceParts } from './device-edits.ts';
import type { PrepareExec } from './exec-command-line.ts';
import { ExecProcess } from './exec-process.ts';
import { deleteExited } from './exited-container.ts';
import { type HostFacts, readHostFacts, withPrivatePaths } from './host-facts.ts';
import { imageVolumes } from './image-volumes.ts';
import { returnKeptLayer, takeKeptLayer } from './kept-layer.ts';
import { isPauseProcess, startPauseProcess } from './pause-process.ts';
import type { PrivateFileScan } from './private-file-scan.ts';
import { needsHolder, ProcessHolders } from './process-holders.ts';
import { prepareContainerFiles, type RootfsOptions } from './root-filesystem.ts';
import type { OciContainer, RuntimeProgram } from './runtimes/container-runtime.ts';
import { DefaultRunc } from './runtimes/runc.ts';
import { runtimeTypeOf } from './runtimes/runtime-types.ts';
import { chosenSeccomp } from './seccomp-choice.ts';
import { StoppingProcesses } from './stopping-processes.ts';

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
  /** False on a rootless node without a delegated cgroup, whose containers have no limits. Defaults to true. */
  hasCgroups?: boolean;
  runc?: string;
  /**
   * The background scanner that searches all of /usr for files that ordinary users cannot read. Containers
   * without an image see the host's /usr, so the runtime hides those files from them. Without a scanner, only
   * the usual locations of keys and configuration are searched. The runtime stops the scanner when it closes.
   */
  privateFiles?: PrivateFileScan;
}

/** The numeric value of SOCK_SEQPACKET on Linux. socat needs the socket type as a number. */
const seqPacket = 5;
/** How long a killed holder may take to exit before runc takes over, which also thaws a frozen container. */
const holderExitMs = 2000;

export class OciRuntime implements Runtime {
  readonly name = 'oci';
  readonly logRotation = 'reopen';
  readonly #options: OciRuntimeOptions & { runc: string; seccompDirectory: string };
  readonly #runc: DefaultRunc;
  readonly #exits: ExitFiles;
  readonly #holders: ProcessHolders;
  readonly #stopping = new StoppingProcesses();
  #host: Promise<HostFacts> | undefined;
  #execsReady: Promise<void> | undefined;

  constructor(options: OciRuntimeOptions) {
    const seccompDirectory = join(options.rootDirectory, 'seccomp');
    this.#options = { runc: 'runc', seccompDirectory, ...options };
    this.#runc = new DefaultRunc(this.#options.runc, join(options.runDirectory, 'runc'));
    this.#exits = new ExitFiles(join(options.runDirectory, 'exits'), { logger: options.logger });
    this.#holders = new ProcessHolders({
      runtime: this,
      startProcess: (cid, spec) => this.#startPauseProcess(cid, spec),
      rootDirectory: options.rootDirectory,
    });
  }

  version(): Promise<string> {
    return this.#runc.version();
  }

  async create(spec: ContainerSpec): Promise<ContainerStartFailure | undefined> {
    const places = this.#createDirectories(spec);
    const { bundle } = places;
    if (spec.handler) this.#saveHandler(spec.cid, spec.handler);
    const holder = needsHolder(spec) ? await this.#holders.ensure(spec) : undefined;
    if (holder && !('pid' in holder)) return holder;
    const { root } = spec;
    if (spec.keptLayer) await takeKeptLayer(bundle, spec.keptLayer);
    const wanted = [...(await imageVolumes(spec, bundle)), ...spec.mounts];
    const { mounts, ...files } = await prepareContainerFiles({ root, mounts: wanted }, places);
    const host = await withPrivatePaths(await this.#hostFacts(), spec.root, this.#options.privateFiles);
    const directory = this.#options.seccompDirectory;
    const seccomp = await chosenSeccomp(spec.security ?? defaultSecurity, { host, directory });
    if (seccomp && 'reason' in seccomp) return seccomp;
    const devices = await deviceParts(spec.deviceEdits ?? [], spec.user);
    const [program, container] = [this.#programFor(spec.handler), this.#container(spec.cid)];
    const { hasCgroups = true } = this.#options;
    // runc refuses a root whose path contains a symbolic link.
    const rootPath = await withRealParent(files.rootPath);
    const inputs = { ...files, rootPath, hasCgroups, host, devices, seccomp, holderPid: holder?.pid };
    const config = ociJson(await program.config(container, { ...spec, mounts }, inputs));
    // Make the container's config.json readable only by its owner, because the environment variables in it
    // may contain secrets.
    writeFileSync(join(bundle, 'config.json'), config, { mode: 0o600 });
    // A rootless node's builder has no range, and inherits the profile that allowed the node's own user namespace.
    const needsProfile = spec.security?.nestsContainers && spec.userRange;
    const refusal = await createUnderConmon({
      launcher: needsProfile ? await new BuilderProfile(this.#options.runDirectory).load() : [],
      conmon: 'conmon',
      ...(await program.createCommand(container)),
      cid: spec.cid,
      bundle,
      logPath: spec.logPath,
      exitDirectory: this.#exits.directory,
      socketDirectory: this.#socketDirectory,
      runDirectory: container.runDirectory,
      terminal: spec.terminal ?? false,
      stdin: spec.stdin,
      cpuMilli: spec.limits.cpuMilli,
    });
    if (!refusal && spec.userRange) chownStdioPipes(this.#createdPid(spec.cid), spec);
    if (!refusal && !hasCgroups && (spec.hostPID || holder || spec.processesOf !== undefined))
      await markProcesses(this.#createdPid(spec.cid), container.runDirectory);
    return refusal;
  }

  /** Gives the process the files of a running container, so that it is listed and observed like one. */
  async #startPauseProcess(cid: string, spec: ContainerSpec): Promise<{ pid: number } | undefined> {
    mkdirSync(this.#bundle(cid), { recursive: true, mode: 0o711 });
    const identity = await startPauseProcess(this.#container(cid), spec);
    if (identity) writeStateSync(this.#identityFile(cid), identity);
    return identity;
  }

  /** Records a container's runtime, so that a later agent can manage the container whatever its flags are. */
  #saveHandler(cid: string, handler: RuntimeHandler): void {
    writeStateSync(this.#handlerFile(cid), handler);
  }

  #programOf(cid: string): RuntimeProgram {
    const file = this.#handlerFile(cid);
    return this.#programFor(existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined);
  }

  #programFor(handler: RuntimeHandler | undefined): RuntimeProgram {
    if (!handler) return this.#runc;
    return runtimeTypeOf(handler.name).open(
      handler,
      join(this.#options.runDirectory, 'handlers', handler.name),
    );
  }

  /** Creates a container's directories on the node, starting with the container's OCI bundle directory. */
  #createDirectories(spec: ContainerSpec): RootfsOptions {
    const { cid, logPath, userRange, networkNamespace, keptLayer, syncsLayer } = spec;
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
    const isVolatile = keptLayer === undefined && !syncsLayer;
    return { bundle, mounts, userRange, needsSysfs: networkNamespace?.users === undefined, isVolatile };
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
    const [program, container] = [this.#programOf(cid), this.#container(cid)];
    const failure = await program.start(container, identity);
    if (failure) return failure;
    writeFileSync(this.#identityFile(cid), JSON.stringify(identity));
    // The agent reads the task's network counters through this process.
    const host = program.hostOf(container);
    return { pid: (host !== cid && this.#identity(host)?.pid) || pid };
  }

  async signal(cid: string, signal: Signal, { toAll = false } = {}): Promise<void> {
    const [program, container] = [this.#programOf(cid), this.#container(cid)];
    // The node cannot see the processes of a sandbox, so its runtime has to signal them.
    const isSandboxed = program.hostOf(container) !== cid;
    if (toAll && !isSandboxed && (await this.#stopping.signal(container, this.#identity(cid), signal)))
      return;
    await program.kill(container, signal, toAll && isSandboxed);
  }

  async update(cid: string, limits: ContainerLimits): Promise<string | undefined> {
    if (this.#options.hasCgroups === false) return undefined;
    const resources = linuxResources(limits, await this.#hostFacts());
    return this.#programOf(cid).update(this.#container(cid), resources);
  }

  async run(cid: string, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome> {
    return this.#programOf(cid).run(this.#container(cid), command, signal);
  }

  async delete(cid: string): Promise<void> {
    this.#wakeConmon(cid);
    const [program, container] = [this.#programOf(cid), this.#container(cid)];
    await killMarkedProcesses(container.runDirectory);
    this.#stopping.forget(cid);
    if (program !== this.#runc || !(await this.#deleteWithoutRunc(container)))
      await this.#forceDelete(program, container);
    program.afterDelete(container);
    rmSync(join(this.#socketDirectory, cid), { recursive: true, force: true });
    await removeScratchDirectory(container.runDirectory);
    await this.#exits.remove(cid);
    await returnKeptLayer(container.bundle);
    await removeScratchDirectory(container.bundle);
    await this.#holders.release(container.holder);
  }

  /** Handles the usual cases: a container that has exited, and a holder. Returns false for all others. */
  async #deleteWithoutRunc(container: OciContainer): Promise<boolean> {
    const { cid } = container;
    if (this.#options.hasCgroups === false) return false;
    const holder = isHolderId(cid) ? this.#identity(cid) : undefined;
    const isProcess = isHolderId(cid) && isPauseProcess(container);
    const hasExited = (): boolean =>
      isProcess ? !holder || !isRunning(holder) : this.#exits.read(cid) !== undefined;
    if (holder?.startTicks !== undefined && isRunning(holder)) {
      // A holder is process 1, so the kernel kills the rest of its PID namespace.
      signalProcess(holder.pid, 'KILL');
      const intervalMs = doublingInterval(10, 200);
      await poll(hasExited, { clock: systemClock, intervalMs, timeoutMs: holderExitMs });
    }
    return hasExited() && (isProcess || deleteExited(this.#runc.root, container));
  }

  async #forceDelete(program: RuntimeProgram, container: OciContainer): Promise<void> {
    const { cid } = container;
    const problem = await program.delete(container);
    const identity = problem === undefined ? undefined : this.#identity(cid);
    if (!identity || !isRunning(identity)) return;
    const host = program.hostOf(container);
    // Keep the files of a container that is still running, or the agent would lose track of it.
    if (host === cid) throw new Error(`failed to kill container ${cid}: ${problem}`);
    // The container runs in a sandbox that does not respond, so it can end only together with the sandbox.
    await this.#holders.kill(host);
  }

  async state(cid: string): Promise<ContainerState> {
    const identity = this.#identity(cid);
    // conmon, the container's supervisor, writes the exit code to a file shortly after the container exits.
    // Until that file exists, treat the container as running as long as conmon is alive.
    const isWatched = (identity && isRunning(identity)) || this.#wakeConmon(cid);
    const exit = this.#exits.read(cid);
    if (exit) return this.#stateAfter(cid, exit);
    return identity && isWatched
      ? { status: 'running', pid: identity.pid }
      : this.#stateFromRunc(cid, isWatched);
  }

  /** Returns the state of a container whose main process has exited. */
  #stateAfter(cid: string, exit: Exit): ContainerState {
    const container = this.#container(cid);
    const others = this.#stopping.afterExit(container);
    if (others && 'pid' in others) return { status: 'running', pid: others.pid };
    const sawOomKill = this.#programOf(cid).sawOomKill(container);
    const oomKilled = sawOomKill && exit.exitCode === 137;
    return { status: 'exited', ...exit, ...others, oomKilled, ...(sawOomKill && { sawOomKill }) };
  }

  /**
   * Sends SIGCONT to conmon, the process that monitors the container. If conmon stayed suspended, it would
   * never record the container's exit. Returns false if the conmon process does not exist.
   */
  #wakeConmon(cid: string): boolean {
    return signalConmon(this.#runDirectory(cid), 'CONT');
  }

  pauseOutput(cid: string, isPaused: boolean): void {
    signalConmon(this.#runDirectory(cid), isPaused ? 'STOP' : 'CONT');
  }

  filesOf(cid: string): string {
    return this.#bundle(cid);
  }

  async list(): Promise<string[]> {
    const directories = [join(this.#options.rootDirectory, 'c'), join(this.#options.runDirectory, 'c')];
    const found = await Promise.all(directories.map((directory) => readdir(directory).catch(ifMissing([]))));
    return this.#holders.withoutHolders([...new Set([...found.flat(), ...(await this.#exits.list())])]);
  }

  async exec(cid: string, request: ExecRequest): Promise<Command> {
    const directory = join(this.#options.runDirectory, 'x');
    // On the first exec request, delete the files that a previous agent process left in the directory for
    // exec commands.
    this.#execsReady ??= rm(directory, { recursive: true, force: true });
    await this.#execsReady;
    const prepare: PrepareExec = (_cid, params) => this.#programOf(cid).exec(this.#container(cid), params);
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

  connectInside(cid: string, port: number): Promise<Duplex | undefined> {
    return this.#programOf(cid).connectInside(this.#container(cid), port);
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
    this.#stopping.close();
    await Promise.all([this.#exits.close(), this.#options.privateFiles?.stop()]);
  }

  /**
   * Gets a container's state by running `runc state`. It is faster to read `process.json`, in which the agent
   * records the container's process. This method is therefore used only if that file has not been written
   * yet, or if the process has exited.
   */
  async #stateFromRunc(cid: string, isWatched: boolean): Promise<ContainerState> {
    const status = await this.#programOf(cid).status(this.#container(cid));
    if (status === 'absent' || status === 'created') return { status };
    if (status === 'stopped')
      return isWatched ? { status: 'running', pid: this.#createdPid(cid) } : { status: 'absent' };
    const pid = this.#createdPid(cid);
    writeFileSync(this.#identityFile(cid), JSON.stringify(identify(pid)));
    return { status: 'running', pid };
  }

  #identity(cid: string): ProcessId | undefined {
    return readStateSync(this.#identityFile(cid));
  }

  get #socketDirectory(): string {
    return join(this.#options.runDirectory, 's');
  }

  #container(cid: string): OciContainer {
    return {
      cid,
      bundle: this.#bundle(cid),
      runDirectory: this.#runDirectory(cid),
      holder: this.#holders.of(cid),
    };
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
