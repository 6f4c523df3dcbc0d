/**
 * The interface between the task runner and the container runtime drivers. The drivers share one conformance
 * suite (test/e2e/nodeagent/drivers.test.ts).
 *
 * Invariant: a container outlives the agent, and its exit code can be read later. Every method except
 * `create` and `start` is safe to repeat. A container ID (cid) is never reused.
 */

import type { Duplex } from 'node:stream';
import type { Ulimit } from '../../api/kinds/tasks/container-settings.ts';
import type { MachineSize } from '../../api/kinds/tasks/virtual-machine.ts';
import type { ExecRequest } from '../../api/meta/streams/stream-requests.ts';
import type { BoundedOutcome } from '../bounded-command.ts';
import type { ContainerEdits } from '../cpus-and-devices/cdi-spec.ts';
import type { LayerStack } from '../images/layers/layer-store.ts';
import type { ContainerSecurity } from '../task/container-security.ts';
import type { ContainerLimits } from '../task/limits.ts';
import type { Attachment, Command } from './command.ts';

/** Everything that a driver needs to create one container. */
export interface ContainerSpec {
  /** The container ID. It is never reused, and matches `^[a-z0-9][a-z0-9-]{0,62}$`. */
  cid: string;
  /** The task's cgroup. The container's own cgroup is created below it. */
  cgroupPath: string;
  /** The OCI runtime of the task's RuntimeClass. Only nodes with the `oci` driver have handlers. */
  handler?: RuntimeHandler;
  /** The task's virtual machine, if the handler boots one. Its hypervisor runs as one of `users`. */
  machine?: MachineSize & { users: UserRange };
  logPath: string;
  hostname: string;
  args: string[];
  /** Environment variables, as `NAME=value`. */
  env: string[];
  workingDir: string;
  user: { uid: number; gid: number };
  root: ContainerRoot;
  readOnlyRoot: boolean;
  /**
   * Where the container's writable layer is kept after its deletion, for the next container with this path. Only the
   * `oci` driver applies it.
   */
  keptLayer?: string;
  /**
   * Whether `fsync` must reach the disk in the container's writable layer, although a reboot discards the layer. With
   * cgroup v1, a limit on disk bandwidth throttles only the writes that the container syncs.
   */
  syncsLayer?: boolean;
  /** The container's network namespace. If unset, the container uses the host network. */
  networkNamespace?: NetworkNamespace;
  /** Whether to allocate a TTY for the standard streams. */
  terminal?: boolean;
  /**
   * How long the container's stdin stays open. With 'once', it closes when the first attached client
   * detaches. With 'open', it stays open indefinitely. If unset, stdin is empty.
   */
  stdin?: 'once' | 'open';
  /**
   * The host PID of a process whose PID namespace the container joins. If unset, the container gets its own
   * PID namespace.
   */
  processesOf?: number;
  /**
   * Settings for the PID namespace that the task's containers share. Unset without `shareProcessNamespace`.
   * `userRange` is the range of host UIDs and GIDs for the task's user namespace, if the task has one.
   * `cgroupDirectory` is the directory that lists the task's processes, if the node has cgroups.
   */
  sharedProcesses?: { userRange?: UserRange; cgroupDirectory?: string };
  /** Whether the container uses the node's PID namespace. */
  hostPID?: boolean;
  /** Whether the container uses the node's IPC namespace and /dev/shm. */
  hostIPC?: boolean;
  /**
   * The task's IPC namespace, and the user namespace that owns it unless that is the host's. If unset, the
   * `oci` driver creates one for the container. A container engine uses that of the task's sandbox.
   */
  ipcNamespace?: { path: string; users?: string };
  /** The kernel parameters that the runtime sets: those of the IPC namespace, and in a virtual machine all. */
  sysctls?: Record<string, string>;
  /** The container's privileges. Defaults to those of a container without a securityContext. */
  security?: ContainerSecurity;
  /** The ID range of the container's user namespace. If unset, it uses the host's user namespace. */
  userRange?: UserRange;
  mounts: BindMount[];
  limits: ContainerLimits;
  /** Replace the default limits of the container's processes. Only the `oci` driver applies them. */
  ulimits?: Ulimit[];
  /**
   * The changes to the container's configuration that its devices require, as defined by CDI (Container
   * Device Interface).
   */
  deviceEdits?: ContainerEdits[];
}

/** An OCI runtime that a RuntimeClass can select, with the absolute path of its program or of its guests' kernel. */
export interface RuntimeHandler {
  name: string;
  path: string;
}

/** A file or directory on the node that is mounted into the container at `destination`. */
export interface BindMount {
  source: string;
  destination: string;
  readOnly: boolean;
  /** Whether another container of the task may write to this read-only mount's volume. */
  hasWriter?: boolean;
  /** Whether `readOnly` also applies to the mounts below the source. */
  recursiveReadOnly?: boolean;
  /** Whether to forbid running programs from the mount. Only the `oci` driver applies it. */
  noExec?: boolean;
  /** How later mounts below the source propagate. If unset, they do not. */
  propagation?: Propagation;
  /**
   * What the source is. The agent may create mount points in a `projected` volume, whose files it writes, and
   * in a `directory` that it created for tasks. In a `hostPath`, devices and setuid programs work.
   */
  volume?: 'projected' | 'directory' | 'hostPath';
}

export type Propagation = 'HostToContainer' | 'Bidirectional';

export interface NetworkNamespace {
  path: string;
  /**
   * The path of the user namespace that owns this network namespace. If a container needs a user namespace,
   * it joins the one at this path. If unset, the host's user namespace is the owner.
   */
  users?: string;
}

/** Maps a container's user and group IDs 0–65535 to host IDs starting at `base`. */
export interface UserRange {
  base: number;
}

/**
 * The source of a container's root file system. With `host`, the machine's /usr is mounted read-only. With
 * `image`, the root is based on an unpacked image, which is never modified. `volumes` lists the paths that
 * the image declares with VOLUME. If the image has `layers`, those are mounted, and `rootfs` is only for reading.
 */
export type ContainerRoot =
  | { from: 'host' }
  | { from: 'image'; rootfs: string; layers?: LayerStack | undefined; digest: string; volumes?: string[] };

export type ContainerState =
  | { status: 'created' }
  | { status: 'running'; pid: number }
  | {
      status: 'exited';
      exitCode: number;
      /** Whether the main process was killed for lack of memory. */
      oomKilled: boolean;
      /** Whether any process may have been. With cgroup v1, a kill in another container of the node can set this. */
      sawOomKill?: boolean;
      finishedAtMs: number;
    }
  /** The container does not exist: it was never created, was deleted, or was lost in a reboot. */
  | { status: 'absent' };

/**
 * Describes why a container cannot be created or started. The agent reports this in the task's status, and
 * does not treat it as an error of its own.
 */
export interface ContainerStartFailure {
  /** A CamelCase reason, as shown in a container's status. */
  reason: string;
  message: string;
  /** Whether the container can never start on this node. If true, the task fails instead of retrying. */
  isFinal?: boolean;
}

/** The size of /dev/shm. */
export const sharedMemoryBytes = 64 * 1024 ** 2;

export const maxOutputBytes = 10 * 1024;

/** A signal name without the SIG prefix, or a number: `TERM`, `37`. */
export type Signal = string;

export type DriverName = 'oci' | 'cri' | 'unconfined';

export type AttachStreamOptions = Pick<ExecRequest, 'stdin' | 'tty'>;

export interface Runtime {
  readonly name: DriverName;
  /**
   * How container logs are rotated. With `reopen`, the process that supervises the container reopens the log
   * file. With `truncate`, the agent copies the file and then truncates it.
   */
  readonly logRotation: 'reopen' | 'truncate';
  /** Returns the runtime name and version, such as `runc://1.1.5`. */
  version(): Promise<string>;
  /** Creates the container without running its command. */
  create(spec: ContainerSpec): Promise<ContainerStartFailure | undefined>;
  /** Starts a created container and returns the PID of its main process. */
  start(cid: string): Promise<{ pid: number } | ContainerStartFailure>;
  /**
   * Signals the container's main process. With `toAll`, its other processes get the signal too. If the driver can keep
   * those alive, the container then counts as running until the last of them has exited.
   */
  signal(cid: string, signal: Signal, options?: { toAll: boolean }): Promise<void>;
  /** Changes the limits of a running container. Returns an error message if that fails. */
  update(cid: string, limits: ContainerLimits): Promise<string | undefined>;
  /**
   * Runs a command in a running container and waits for it, or kills it when `signal` aborts. Returns the
   * first 10 KB of output. Never throws.
   */
  run(cid: string, command: readonly string[], signal: AbortSignal): Promise<BoundedOutcome>;
  /** Kills the container if it is running. Then removes all of the container's state except its log. */
  delete(cid: string): Promise<void>;
  state(cid: string): Promise<ContainerState>;
  /**
   * Returns the path of the container's writable files, for measuring disk usage. The path may be a symlink
   * or not exist.
   */
  filesOf(cid: string): string;
  /** Lists the IDs of all containers for which this container runtime has any state. */
  list(): Promise<string[]>;
  /** Starts an interactive command in a running container. Throws ApiError if it cannot be run. */
  exec(cid: string, request: ExecRequest): Promise<Command>;
  /**
   * Attaches to a running container. `stdin` and `tty` can be requested only if they were enabled when the
   * container was created.
   */
  attach(cid: string, streams: AttachStreamOptions): Promise<Attachment>;
  /**
   * Connects to a loopback port inside the container's sandbox, which the task's network namespace does not reach.
   * Resolves to undefined if nothing listens there, or if the container's runtime has no way in.
   */
  connectInside?(cid: string, port: number): Promise<Duplex | undefined>;
  /** Makes the container write to a new log file after the old one was renamed. */
  reopenLog(cid: string): Promise<void>;
  /** Stops or resumes the copying of output to the log. While it is stopped, the container's writes wait. */
  pauseOutput?(cid: string, isPaused: boolean): void;
  /**
   * Calls `listener` soon after a container exits. Calls may be repeated, even for containers that exited
   * long ago.
   */
  watchExits(listener: (cid: string) => void): Promise<void>;
  close(): Promise<void>;
}
