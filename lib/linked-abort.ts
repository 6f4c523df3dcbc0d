/** Helpers for abort signals. */

/**
 * An AbortController that also aborts when its parent signal does. Unlike `AbortSignal.any`, it can be
 * detached, so short-lived work under a long-lived signal does not leak memory.
 */
export class LinkedAbort {
  readonly #controller = new AbortController();
  readonly #parent: AbortSignal | undefined;
  readonly #follow = (): void => this.abort(this.#parent?.reason);

  constructor(parent?: AbortSignal) {
    this.#parent = parent;
    if (parent?.aborted) this.#follow();
    else parent?.addEventListener('abort', this.#follow, { once: true });
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason?: unknown): void {
    this.#controller.abort(reason);
  }

  /** Detaches from the parent signal. Call this when the work has finished. */
  release(): void {
    this.#parent?.removeEventListener('abort', this.#follow);
  }
}

/** Resolves when the signal aborts. Resolves immediately if the signal has already aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/** Waits for work that cannot be cancelled. Rejects with the signal's reason if the signal aborts first. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const wait = new LinkedAbort(signal);
  const givenUp = aborted(wait.signal).then(() => Promise.reject(wait.signal.reason));
  return Promise.race([work, givenUp]).finally(() => wait.release());
}
