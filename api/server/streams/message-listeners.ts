/**
 * Dispatches a stream's messages to its listeners. A stream starts paused. Any messages that arrive before it
 * is first resumed are buffered, up to a limit.
 */
import type { MessageListener } from './message-stream.ts';

/**
 * A stream starts paused, and buffers incoming messages until it is first resumed. This is the maximum number
 * of bytes in that buffer. Normal clients send little data before the server starts to relay the stream.
 */
const maxEarlyBytes = 256 * 1024;

export class MessageListeners {
  readonly #listeners: MessageListener[] = [];
  #early: Buffer[] | undefined = [];
  #earlyBytes = 0;
  #isClosed = false;

  get isClosed(): boolean {
    return this.#isClosed;
  }

  add(listener: MessageListener): void {
    this.#listeners.push(listener);
  }

  /**
   * Delivers a message to the listeners, or buffers it if the stream has not been resumed yet. Returns false
   * if the buffer limit is exceeded, in which case the caller must terminate the stream.
   */
  message(data: Buffer): boolean {
    if (this.#early) {
      this.#earlyBytes += data.length;
      this.#early.push(data);
      return this.#earlyBytes <= maxEarlyBytes;
    }
    for (const listener of this.#listeners) listener.message(data);
    return true;
  }

  /** Delivers the buffered messages and stops buffering. */
  open(): void {
    const early = this.#early ?? [];
    this.#early = undefined;
    for (const data of early) this.message(data);
  }

  /** Notifies the listeners that the stream has closed. Later calls do nothing. */
  close(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.closed(code, reason);
  }
}
