/**
 * Fills one task's `upload` volumes in the background, so that the task's sync loop does not wait for a
 * download. A volume is filled once: a restarted container sees the files as it left them.
 */
import { existsSync } from 'node:fs';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import { messageOf } from '../../lib/errors.ts';
import { taskVolumeDirectory } from './task-directory.ts';
import { unpackUpload } from './unpack-upload.ts';
import type { UploadSource } from './upload-source.ts';

interface Place {
  source: Pick<UploadSource, 'read'> | undefined;
  namespace: string | undefined;
  taskDirectory: string;
}

export class TaskUploads {
  readonly #place: Place;
  /** The work in progress, and the failures that `fill` has not reported yet, by volume name. */
  readonly #filling = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, Error>();
  readonly #stopped = new AbortController();

  constructor(place: Place) {
    this.#place = place;
  }

  /** Returns whether the volume is ready, or else starts to fill it. Throws once if that failed. */
  fill({ name, upload }: Volume, wake: () => void): boolean {
    const directory = taskVolumeDirectory(this.#place.taskDirectory, name);
    if (!upload || existsSync(directory)) return true;
    if (this.#filling.has(name) || this.#stopped.signal.aborted) return false;
    const failure = this.#failures.get(name);
    this.#failures.delete(name);
    if (failure) throw failure;
    const filling = this.#fill(upload.name, directory)
      .catch((error: unknown) => {
        const message = `volume ${name}: cannot read upload ${JSON.stringify(upload.name)}: ${messageOf(error)}`;
        this.#failures.set(name, new Error(message, { cause: error }));
      })
      .then(() => {
        this.#filling.delete(name);
        if (!this.#stopped.signal.aborted) wake();
      });
    this.#filling.set(name, filling);
    return false;
  }

  /** Resolves when nothing writes to the task's directory any more. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#filling.values());
  }

  async #fill(name: string, directory: string): Promise<void> {
    const { source, namespace } = this.#place;
    if (!source) throw new Error('this node does not support upload volumes');
    const { signal } = this.#stopped;
    // Other tasks share the download, so a task that stops only ceases to wait for it.
    const archive = await new Promise<Buffer[]>((resolve, reject) => {
      const giveUp = (): void => reject(signal.reason);
      signal.addEventListener('abort', giveUp);
      void source
        .read({ namespace, name })
        .then(resolve, reject)
        .finally(() => signal.removeEventListener('abort', giveUp));
    });
    await unpackUpload(archive, directory, signal);
  }
}
