/**
 * Notifies the reader of a container log that the log may have grown. Uses inotify if the log's directory can
 * be watched, and always polls as a fallback.
 */
import type { FSWatcher } from 'node:fs';
import { dirname } from 'node:path';
import { type Clock, waitAtMost } from '../../lib/clock.ts';
import { watchDirectory } from '../watch-directory.ts';

/**
 * The interval at which a followed log is polled for changes. This is also the longest time that it takes to
 * notice that the container has exited or the client has disconnected.
 */
const pollMs = 100;

export class LogChanges {
  readonly #clock: Clock;
  readonly #watcher: FSWatcher | undefined;
  #changed = false;
  #wake: () => void = () => {};

  constructor(path: string, clock: Clock) {
    this.#clock = clock;
    this.#watcher = watchDirectory(dirname(path), () => {
      this.#changed = true;
      this.#wake();
    });
  }

  /** Waits for the next change or poll. Resolves immediately if the log changed since the previous call. */
  async next(): Promise<void> {
    if (!this.#changed)
      await waitAtMost(this.#clock, pollMs, new Promise<void>((resolve) => (this.#wake = resolve)));
    this.#changed = false;
  }

  close(): void {
    this.#watcher?.close();
  }
}
