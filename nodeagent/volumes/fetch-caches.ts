/**
 * Manages the download caches of `gantry-fetch --cache`. Each namespace has one, at
 * `<root>/fetch-cache/<namespace name>/<namespace UID>`. The path includes the UID, so that a namespace that
 * is deleted and recreated does not get the old cache.
 */
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Namespace, Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { withApiTimeout } from './api-timeout.ts';
import { removeFiles } from './task-directory.ts';

export interface FetchCachesOptions {
  rootDirectory: string;
  client: Pick<Client, 'get'>;
  clock: Clock;
}

export class FetchCaches {
  readonly #options: FetchCachesOptions;

  constructor(options: FetchCachesOptions) {
    this.#options = options;
  }

  /**
   * Creates the directory that caches downloads for the task's namespace, and returns its path.
   *
   * A namespace that is deleted and recreated must not inherit the old downloads. The path therefore includes
   * the namespace's UID, and directories for earlier UIDs are removed. Throws if the UID cannot be fetched
   * from the API server.
   */
  async open(task: Task): Promise<string> {
    const { rootDirectory, clock } = this.#options;
    const uid = await withApiTimeout(clock, this.#namespaceUid(task));
    const parent = join(rootDirectory, 'fetch-cache', task.metadata.namespace ?? '');
    const directory = join(parent, uid);
    await mkdir(directory, { recursive: true, mode: 0o711 });
    // Make the cache world-writable, because a task can run as any user.
    await chmod(directory, 0o777);
    for (const other of await readdir(parent)) if (other !== uid) await removeFiles(join(parent, other));
    return directory;
  }

  async #namespaceUid({ metadata: { namespace = '', name, uid } }: Task): Promise<string> {
    const { client } = this.#options;
    const { metadata } = await client.get(Namespace, { name: namespace });
    // A task from a deleted namespace must not get the download cache of a new namespace with the same name.
    // So check that the task still exists, after reading the Namespace. Deleting a namespace deletes its
    // tasks, so if the task exists, the UID that was just read belongs to the task's own namespace.
    const current = await client.get(Task, { namespace, name });
    if (current.metadata.uid !== uid) throw new Error(`task "${name}" was deleted`);
    return metadata.uid ?? '';
  }
}
