/**
 * Stores on disk which cluster this node's tasks belong to, and checks that the API server belongs to the
 * same cluster. A cluster is identified by the uid of its `kube-system` namespace. Without this check, every
 * task would appear deleted if the API server were started with a different or empty data store.
 *
 * Invariant: the node never switches to another cluster while it has running tasks.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemNamespace } from '../api/kinds/names.ts';
import { Namespace } from '../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../api/meta/api-error.ts';
import type { Client } from '../client/client.ts';
import { ifMissing } from '../lib/errors.ts';

export class KnownCluster {
  readonly #client: Pick<Client, 'get'>;
  readonly #file: string;

  constructor(client: Pick<Client, 'get'>, rootDirectory: string) {
    this.#client = client;
    this.#file = join(rootDirectory, 'cluster');
  }

  /**
   * Checks that the API server belongs to the same cluster as this node's tasks. Throws ApiError Conflict if
   * the node has tasks and the API server belongs to a different cluster. Errors from the API client are also
   * thrown.
   */
  async confirm(hasTasks: boolean): Promise<void> {
    const uid = await this.#uid();
    const known = await readFile(this.#file, 'utf8').catch(ifMissing(''));
    if (uid === undefined || known.trim() === uid) return;
    if (known !== '' && hasTasks)
      throw new ApiError(
        'Conflict',
        `this node's tasks belong to a different cluster than the API server does (was the API server started with a different data store?). Existing tasks keep running, but no new tasks will start. To join the new cluster, remove ${this.#file}`,
      );
    await writeFile(this.#file, `${uid}\n`);
  }

  /**
   * Returns the uid of the `kube-system` namespace, which identifies the cluster. Returns undefined if the
   * API server is too old to let nodes read that namespace.
   */
  async #uid(): Promise<string | undefined> {
    const namespace = await this.#client
      .get(Namespace, { name: systemNamespace })
      .catch(undefinedIf('Forbidden'));
    return namespace?.metadata.uid;
  }
}
