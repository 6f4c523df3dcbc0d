/**
 * Implements `shareProcessNamespace` with a small "holder" container, like the Kubernetes pause container.
 * The holder owns the task's PID namespace, so that the other containers can exit independently. It also
 * reaps orphaned processes. If a runtime has its own kernel, every task has a holder, which owns the sandbox.
 * Where it can, the runtime starts a plain process in place of that container (pause-process.ts).
 *
 * Each container that shares the namespace stores the holder's ID in the file `<bundle>/holder`.
 *
 * Invariant: a holder exists as long as any container references it. It is deleted with the last such
 * container.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { KeyedQueue } from '../../../lib/keyed-queue.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { restoreAddresses } from '../../network/task-networks.ts';
import { containerSecurity } from '../../task/container-security.ts';
import type { ContainerSpec, ContainerStartFailure, Runtime } from '../runtime.ts';
import { holderId, pauseCommand } from '../shared-processes.ts';
import { makeSkeleton } from './root-filesystem.ts';
import { runtimeTypeOf } from './runtimes/runtime-types.ts';

export interface ProcessHoldersOptions {
  runtime: Pick<Runtime, 'create' | 'start' | 'state' | 'delete'>;
  /** Starts the holder `cid` of the container `spec` as a plain process. Returns undefined if it must be a container. */
  startProcess?: (cid: string, spec: ContainerSpec) => Promise<{ pid: number } | undefined>;
  rootDirectory: string;
}

const nobody = 65_534;

export function needsHolder({ cid, cgroupPath, sharedProcesses, handler }: ContainerSpec): boolean {
  const { hasOwnKernel } = runtimeTypeOf(handler?.name);
  return sharedProcesses !== undefined || (hasOwnKernel && cid !== holderId(basename(cgroupPath)));
}

export class ProcessHolders {
  readonly #options: ProcessHoldersOptions;
  /**
   * Serializes the creation and deletion of each holder. Different holders do not wait for each other, because
   * a sandbox with a low CPU limit takes many seconds to start.
   */
  readonly #lock = new KeyedQueue();

  constructor(options: ProcessHoldersOptions) {
    this.#options = options;
  }

  /**
   * Starts the task's holder container if it is not running, and returns its PID. Like the Kubernetes pause
   * container, the holder owns the task's shared PID namespace.
   */
  ensure(spec: ContainerSpec): Promise<{ pid: number } | ContainerStartFailure> {
    const cid = holderId(basename(spec.cgroupPath));
    return this.#lock.run(cid, async () => {
      writeFileSync(this.#mark(spec.cid), cid);
      const { runtime } = this.#options;
      // A container's bundle is created first and deleted last, so the runtime need not look for a new holder.
      if (existsSync(join(this.#options.rootDirectory, 'c', cid))) {
        const state = await runtime.state(cid);
        if (state.status === 'running') return state;
        await runtime.delete(cid);
      }
      const process = await this.#options.startProcess?.(cid, spec);
      if (process) return process;
      const handler = spec.handler?.name;
      const type = runtimeTypeOf(handler);
      if (type.takesAddresses?.(handler) && spec.networkNamespace)
        await restoreAddresses(spec.networkNamespace);
      const holder = this.#specOf(cid, spec);
      return (await runtime.create(type.holderSpec?.(holder, spec) ?? holder)) ?? runtime.start(cid);
    });
  }

  /**
   * Returns the ID of the pause container (the "holder") whose PID namespace this container shares. Must be
   * called before this container's OCI bundle is deleted.
   */
  of(cid: string): string | undefined {
    // The file may be deleted at any moment, because `release` also calls this for containers that are being deleted.
    return (existsSync(this.#mark(cid)) && readIfExists(this.#mark(cid))) || undefined;
  }

  /**
   * Deletes a task's pause container (`holder`), which owns the task's shared PID namespace. Does nothing if
   * a container still uses that namespace.
   */
  async release(holder: string | undefined): Promise<void> {
    if (holder === undefined) return;
    await this.#lock.run(holder, async () => {
      const cids = await readdir(join(this.#options.rootDirectory, 'c'));
      if (!cids.some((cid) => this.of(cid) === holder)) await this.#options.runtime.delete(holder);
    });
  }

  /** Deletes a holder although containers use it, which kills them. */
  kill(holder: string): Promise<void> {
    return this.#lock.run(holder, () => this.#options.runtime.delete(holder));
  }

  /**
   * Hides pause containers from the list of containers that the runtime reports. The agent deletes every
   * listed container that is not part of a task's state, and pause containers never are.
   *
   * A pause container stays in the list if no listed container shares its PID namespace any more. The agent
   * then deletes it as an orphan.
   */
  withoutHolders(cids: readonly string[]): string[] {
    const named = new Set(cids.map((cid) => this.of(cid)));
    return cids.filter((cid) => !named.has(cid));
  }

  #mark(cid: string): string {
    return join(this.#options.rootDirectory, 'c', cid, 'holder');
  }

  /**
   * Returns the spec of the pause container that owns a task's shared PID namespace. The container has no
   * capabilities. It runs in the task's user namespace, so that the task's containers are allowed to join the
   * PID namespace.
   */
  #specOf(
    cid: string,
    { cgroupPath, networkNamespace, sharedProcesses, handler, limits, hostname }: ContainerSpec,
  ): ContainerSpec {
    const rootfs = join(this.#options.rootDirectory, 'holder');
    if (!existsSync(rootfs)) makeSkeleton(rootfs);
    const { userRange } = sharedProcesses ?? {};
    return {
      cid,
      cgroupPath,
      logPath: '/dev/null',
      // In a sandbox, all containers have the holder's host name.
      hostname,
      args: pauseCommand('/usr/bin'),
      env: [],
      workingDir: '/',
      user: { uid: nobody, gid: nobody },
      root: { from: 'image', rootfs, digest: '' },
      readOnlyRoot: true,
      mounts: [{ source: '/usr', destination: '/usr', readOnly: true }],
      security: containerSecurity({}, { securityContext: { capabilities: { drop: ['ALL'] } } }),
      limits: runtimeTypeOf(handler?.name).hasOwnKernel
        ? limits
        : { cpuShares: 2, pids: 16, oomScoreAdj: -998 },
      ...(handler ? { handler } : {}),
      ...(userRange ? { userRange } : {}),
      ...(networkNamespace ? { networkNamespace } : {}),
    };
  }
}
