/**
 * Passes messages from a Mesos executor to a listener, which relays them to the framework's scheduler.
 * Delivery is best effort. While there is no listener, the newest messages are buffered and older messages
 * are dropped.
 */
const maxBuffered = 100;

export class MessageBox {
  #kept: string[] = [];
  #listener: ((data: string) => void) | undefined;

  /**
   * Delivers a message to the current listener, or buffers the message if there is no listener. `data` is
   * base64-encoded.
   */
  put(data: string): void {
    if (this.#listener) this.#listener(data);
    else this.#kept = [...this.#kept, data].slice(-maxBuffered);
  }

  /**
   * Makes `listener` the only receiver of messages, in place of any previous listener, and passes it all
   * buffered messages. Returns a function that unsubscribes it.
   */
  listen(listener: (data: string) => void): () => void {
    this.#listener = listener;
    for (const data of this.#kept.splice(0)) listener(data);
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }
}
