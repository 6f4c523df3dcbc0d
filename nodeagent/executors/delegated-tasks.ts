/**
 * Stores the state of tasks that Mesos executors run, one file per task at `<root>/handed/<uid>.json`. Files
 * are replaced atomically.
 */
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../lib/logger.ts';
import { readStateSync, writeStateSync } from '../../lib/state-file.ts';
import type { DelegatedTask } from './delegated-task.ts';

const suffix = '.json';

export class DelegatedTasks {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #known = new Map<string, DelegatedTask>();

  constructor(rootDirectory: string, logger: Logger) {
    this.#directory = join(rootDirectory, 'handed');
    this.#logger = logger;
  }

  /**
   * Loads the state of the tasks that Mesos executors run. The previous agent process saved this state to
   * disk.
   */
  load(): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    for (const name of readdirSync(this.#directory).filter((each) => each.endsWith(suffix))) {
      const path = join(this.#directory, name);
      const delegated = readStateSync<DelegatedTask>(path);
      if (delegated) this.#known.set(delegated.uid, delegated);
      else {
        this.#logger.warn({ path }, 'the state file of a Mesos executor task is damaged; deleting the file');
        rmSync(path, { force: true });
      }
    }
  }

  get(uid: string): DelegatedTask | undefined {
    return this.#known.get(uid);
  }

  list(): DelegatedTask[] {
    return [...this.#known.values()];
  }

  /**
   * Saves the task's state to disk. Throws if the disk is full. After such a failure, the caller must not
   * report the task's new state, because that state was not saved.
   */
  save(delegated: DelegatedTask): void {
    writeStateSync(this.#pathOf(delegated.uid), delegated, { mode: 0o600 });
    this.#known.set(delegated.uid, delegated);
  }

  forget(uid: string): void {
    this.#known.delete(uid);
    rmSync(this.#pathOf(uid), { force: true });
  }

  #pathOf(uid: string): string {
    return join(this.#directory, `${uid}${suffix}`);
  }
}
