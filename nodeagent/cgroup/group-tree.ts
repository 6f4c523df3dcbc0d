/** What both versions of the kernel's control groups have in common: where they are, how a node's are made, and who runs on which cores. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { inhabitedGroup, readIfThere } from './group-files.ts';
import { type CreateGroup, createGroup } from './group-tools.ts';

export abstract class GroupTree {
  /** Where the hierarchies, or the one there is, are mounted. */
  protected readonly root: string;
  protected readonly clock: Clock;
  /** Those that carry limits. */
  protected abstract readonly controllers: readonly string[];
  /** The file that tells the cores a group has. */
  protected abstract readonly effectiveCpus: string;
  readonly #createGroup: CreateGroup;

  constructor(root: string, create: CreateGroup = createGroup, clock: Clock = systemClock) {
    this.root = root;
    this.#createGroup = create;
    this.clock = clock;
  }

  create(path: string): Promise<void> {
    return this.#createGroup(this.controllers, path);
  }

  /** Where the group is in the hierarchy that has to do with cores. */
  protected abstract cpuDirectory(path: string): string;

  cpus(path: string): string | undefined {
    const group = inhabitedGroup(this.cpuDirectory(path));
    return group === undefined ? undefined : readIfThere(join(group, this.effectiveCpus)).trim() || undefined;
  }

  async setCpus(path: string, cpus: string): Promise<void> {
    const group = inhabitedGroup(this.cpuDirectory(path));
    if (group !== undefined) await writeFile(join(group, 'cpuset.cpus'), cpus);
  }
}
