/**
 * Fills one task's volumes in the background, so that the task's sync loop does not wait for a download. A volume
 * is filled once: a restarted container sees the files as it left them.
 */
import { existsSync } from 'node:fs';

export class VolumeFills {
  /** The work in progress, and the failures that `fill` has not reported yet, by directory. */
  readonly #filling = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, unknown>();
  readonly #stopped = new AbortController();

  /** Returns whether the directory exists, or else starts the `work` that creates it. Throws once if that failed. */
  fill(directory: string, work: (signal: AbortSignal) => Promise<void>, wake: () => void): boolean {
    if (existsSync(directory)) return true;
    const { signal } = this.#stopped;
    if (this.#filling.has(directory) || signal.aborted) return false;
    const failure = this.#failures.get(directory);
    if (this.#failures.delete(directory)) throw failure;
    const filling = work(signal)
      .catch((error: unknown) => this.#failures.set(directory, error))
      .then(() => {
        this.#filling.delete(directory);
        if (!signal.aborted) wake();
      });
    this.#filling.set(directory, filling);
    return false;
  }

  /** Resolves when nothing writes to the task's directory any more. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#filling.values());
  }
}
