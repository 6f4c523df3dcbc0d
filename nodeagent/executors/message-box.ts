/**
 * Passes messages from a Mesos executor to a listener, which relays them to the framework's scheduler.
 * Delivery is best effort. While there is no listener, the newest messages are buffered and older messages
 * are dropped.
 */
const maxBuffered = 100;

export class MessageBox {
  #kept: string[] = [];
  #listener: ((data: string) => void) | undefined;

  /** Delivers or buffers a message. `data` is base64-encoded. */
  put(data: string): void {
    if (this.#listener) this.#listener(data);
    else this.#kept = [...this.#kept, data].slice(-maxBuffered);
  }

  /**
   * Replaces the current listener and delivers any buffered messages. Returns a function that unsubscribes.
   */
  listen(listener: (data: string) => void): () => void {
    this.#listener = listener;
    for (const data of this.#kept.splice(0)) listener(data);
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }
}
