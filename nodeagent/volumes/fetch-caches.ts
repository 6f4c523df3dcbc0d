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
   * Creates the download cache directory for the task's namespace. Also removes any caches left by deleted
   * namespaces of the same name. The namespace's UID tells these caches apart, so this method throws if the
   * API server cannot confirm the UID.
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
    // After reading the namespace, read the task to confirm that the task still exists. Otherwise a task from
    // a deleted namespace could get the cache of a new namespace with the same name.
    const current = await client.get(Task, { namespace, name });
    if (current.metadata.uid !== uid) throw new Error(`task "${name}" was deleted`);
    return metadata.uid ?? '';
  }
}
