/**
 * The queue of unsent events for one watcher. WatchHub adds events to the queue, and the connection takes
 * them out as fast as the client reads.
 *
 * Invariant: if a new batch of events arrives while the queue holds more than `maxQueuedBytes`, the watcher
 * is disconnected. The client can then resume from its last resourceVersion or relist.
 */

import { nextTurn } from '../../../lib/in-turns.ts';

const maxQueuedBytes = 1024 * 1024;
const initialChunkBytes = 64 * 1024;

export class WatchQueue implements AsyncIterable<Buffer> {
  #chunks: Buffer[] = [];
  #queuedBytes = 0;
  #ended = false;
  #wake: (() => void) | undefined;
  readonly #initial: Iterable<Buffer>;
  readonly #endListeners: (() => void)[] = [];

  /**
   * Creates the queue of events for one watch client. The client first receives the serialized events in
   * `initial`, and then live events. `initial` is iterated only as fast as the client reads.
   */
  constructor(initial: Iterable<Buffer>) {
    this.#initial = initial;
  }

  /** Runs `listener` once, however the watch ends. */
  onEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  push(chunk: Buffer): void {
    if (this.#ended) return;
    if (this.#queuedBytes > maxQueuedBytes) {
      this.#chunks = [];
      this.end();
      return;
    }
    this.#queuedBytes += chunk.length;
    this.#chunks.push(chunk);
    this.#wake?.();
  }

  /** Ends the watch. Events that are already queued are still sent. Events that arrive later are dropped. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const listener of this.#endListeners) listener();
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    try {
      for (const chunk of joined(this.#initial)) {
        yield chunk;
        if (chunk.length >= initialChunkBytes) await nextTurn();
      }
      for (;;) {
        if (this.#chunks.length > 0) {
          const chunks = this.#chunks;
          [this.#chunks, this.#queuedBytes] = [[], 0];
          yield chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
        } else if (this.#ended) return;
        else
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
      }
    } finally {
      this.end();
    }
  }
}

function* joined(frames: Iterable<Buffer>): Generator<Buffer> {
  let parts: Buffer[] = [];
  let size = 0;
  for (const frame of frames) {
    parts.push(frame);
    size += frame.length;
    if (size < initialChunkBytes) continue;
    yield Buffer.concat(parts);
    [parts, size] = [[], 0];
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}
