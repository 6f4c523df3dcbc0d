/**
 * Processes that the containers of a task share (`shareProcessNamespace`): what holds them together is a small container
 * beside them, as in Kubernetes, so that each of them may end by itself, and orphans are taken care of.
 *
 *   <bundle>/holder   of each container that shares: the id of the holder
 *
 * Invariant: a holder is there as long as a container names it, and goes with the last.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { containerSecurity } from '../../task/container-security.ts';
import type { ContainerSpec, Refusal, Runtime } from '../runtime.ts';
import { firstProcess } from '../shared-processes.ts';
import { makeSkeleton } from './root-filesystem.ts';

export interface ProcessHoldersOptions {
  runtime: Pick<Runtime, 'create' | 'start' | 'state' | 'delete'>;
  rootDirectory: string;
}

const suffix = '-holder';
const nobody = 65_534;

export class ProcessHolders {
  readonly #options: ProcessHoldersOptions;
  /** None is made while it is looked at whether one can go. */
  readonly #turn = new InFlightLimit(1);

  constructor(options: ProcessHoldersOptions) {
    this.#options = options;
  }

  /** The pid of the one that holds the processes of the container's task. */
  ensure(spec: ContainerSpec): Promise<{ pid: number } | Refusal> {
    const cid = `${basename(spec.cgroupPath)}${suffix}`.toLowerCase();
    return this.#turn.run(async () => {
      writeFileSync(this.#mark(spec.cid), cid);
      const { runtime } = this.#options;
      const state = await runtime.state(cid);
      if (state.status === 'running') return state;
      await runtime.delete(cid);
      return (await runtime.create(this.#specOf(cid, spec))) ?? runtime.start(cid);
    });
  }

  /** The holder of that container; asked before its bundle goes. */
  of(cid: string): string | undefined {
    return existsSync(this.#mark(cid)) ? readFileSync(this.#mark(cid), 'utf8') : undefined;
  }

  /** A container that named it is gone. */
  async release(holder: string | undefined): Promise<void> {
    if (holder === undefined) return;
    await this.#turn.run(async () => {
      const cids = await readdir(join(this.#options.rootDirectory, 'c'));
      if (!cids.some((cid) => this.of(cid) === holder)) await this.#options.runtime.delete(holder);
    });
  }

  /** All but the holders that some container names. */
  withoutHolders(cids: readonly string[]): string[] {
    const named = new Set(cids.map((cid) => this.of(cid)));
    return cids.filter((cid) => !named.has(cid));
  }

  #mark(cid: string): string {
    return join(this.#options.rootDirectory, 'c', cid, 'holder');
  }

  /** It has the users of the containers, who could not join it otherwise, and no rights among them. */
  #specOf(cid: string, { cgroupPath, networkNamespace, sharedProcesses }: ContainerSpec): ContainerSpec {
    const rootfs = join(this.#options.rootDirectory, 'holder');
    if (!existsSync(rootfs)) makeSkeleton(rootfs);
    const { userRange } = sharedProcesses ?? {};
    return {
      cid,
      cgroupPath,
      logPath: '/dev/null',
      hostname: 'holder',
      args: firstProcess('/usr/bin'),
      env: [],
      workingDir: '/',
      user: { uid: nobody, gid: nobody },
      root: { from: 'image', rootfs, digest: '' },
      readOnlyRoot: true,
      mounts: [{ source: '/usr', destination: '/usr', readOnly: true }],
      security: containerSecurity({}, { securityContext: { capabilities: { drop: ['ALL'] } } }),
      limits: { cpuShares: 2, pids: 16, oomScoreAdj: -998 },
      ...(userRange ? { userRange } : {}),
      ...(networkNamespace ? { networkNamespace } : {}),
    };
  }
}
