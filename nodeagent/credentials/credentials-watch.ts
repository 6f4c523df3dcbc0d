/**
 * Watches the cluster's credentials record, which lists revoked certificates and the state of CA and key
 * rotations (api/kinds/access/credentials-record.ts). The record is cached on disk, so that an agent that
 * starts while the API server is unreachable still rejects revoked certificates.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { credentialsRecord, type RecordData } from '../../api/kinds/access/credentials-record.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { Informer } from '../../client/informer.ts';
import { hasCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ApiPartOptions } from '../part-options.ts';

export interface CredentialsWatchOptions extends ApiPartOptions {
  /** The directory in which the agent caches the list of revoked certificates and the state of rotations. */
  directory: string;
}

export class CredentialsWatch {
  readonly #informer: Informer<ConfigMap>;
  readonly #file: string;
  readonly #logger: Logger;
  readonly #handlers: ((data: RecordData) => void)[] = [];
  #data: RecordData = {};
  #saved: Promise<void> = Promise.resolve();

  /**
   * Creates a watch on the cluster's credentials record, which lists revoked certificates. The initial data
   * comes from the copy that the agent saved on disk. Call `start` to begin watching the API server.
   */
  static async open(options: CredentialsWatchOptions): Promise<CredentialsWatch> {
    const watch = new CredentialsWatch(options);
    try {
      watch.#data = JSON.parse(await readFile(watch.#file, 'utf8'));
    } catch (error) {
      if (!hasCode(error, 'ENOENT'))
        options.logger.warn({ err: error }, 'failed to read the cached list of revoked certificates');
    }
    return watch;
  }

  private constructor({ client, directory, clock, logger }: CredentialsWatchOptions) {
    const { namespace, name } = credentialsRecord;
    const scope = { namespace, fieldSelector: `metadata.name=${name}` };
    this.#informer = new Informer({ client, resource: ConfigMap, scope, clock, logger });
    this.#file = join(directory, 'credentials.json');
    this.#logger = logger;
  }

  /** The current certificate revocations and rotation state. Undefined until the informer has synced. */
  get current(): RecordData | undefined {
    return this.#informer.hasSynced ? this.#data : undefined;
  }

  /** Calls `handler` at once with the last known revocations and rotation state, and again after every change. */
  follow(handler: (data: RecordData) => void): void {
    this.#handlers.push(handler);
    handler(this.#data);
  }

  start(): void {
    this.#informer.onChange(() => this.#update());
    void this.#informer.whenSynced().then(() => this.#update());
    this.#informer.start();
  }

  async stop(): Promise<void> {
    await this.#informer.stop();
    await this.#saved;
  }

  #update(): void {
    const data = this.#informer.cache.list()[0]?.data ?? {};
    if (!isDeepStrictEqual(data, this.#data))
      this.#saved = this.#saved
        .then(() => replaceFile(this.#file, JSON.stringify(data), 0o600))
        .catch((error: unknown) =>
          this.#logger.warn({ err: error }, 'failed to write the cached list of revoked certificates'),
        );
    this.#data = data;
    for (const handler of this.#handlers) handler(data);
  }
}
