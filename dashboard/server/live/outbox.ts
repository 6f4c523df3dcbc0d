/**
 * The messages that wait for one browser. A newer message for a subscription replaces the waiting one, so a
 * browser that reads slowly, or not at all, costs at most one message for each subscription.
 */
export class Outbox<Key> {
  readonly #send: (text: string, onSent: () => void) => void;
  readonly #waiting = new Map<Key, string>();
  #isSending = false;

  /** `send` must call `onSent` when the operating system has taken the message. */
  constructor(send: (text: string, onSent: () => void) => void) {
    this.#send = send;
  }

  put(key: Key, text: string): void {
    this.#waiting.set(key, text);
    if (!this.#isSending) this.#sendNext();
  }

  drop(key: Key): void {
    this.#waiting.delete(key);
  }

  #sendNext(): void {
    const [next] = this.#waiting;
    this.#isSending = next !== undefined;
    if (!next) return;
    const [key, text] = next;
    this.#waiting.delete(key);
    this.#send(text, () => this.#sendNext());
  }
}
