/** A watch handler that records the events it receives and lets a test wait for them. */
import type { Revision, StoreEvent, WatchHandler } from '../../../api/store/store.ts';
import { eventKey, eventRevision } from '../../../api/store/store-event.ts';

export class WatchRecorder implements WatchHandler {
  readonly events: StoreEvent[] = [];
  readonly batches: { events: StoreEvent[]; revision: Revision }[] = [];
  error: Error | undefined;
  readonly #waiting = new Set<() => void>();

  onEvents(events: StoreEvent[], revision: Revision): void {
    this.events.push(...events);
    this.batches.push({ events, revision });
    for (const check of this.#waiting) check();
  }

  onError(error: Error): void {
    this.error = error;
    for (const check of this.#waiting) check();
  }

  /** The received events in order, formatted as `put a=1` or `delete b`. */
  get log(): string[] {
    return this.events.map((event) =>
      event.type === 'put' ? `put ${event.kv.key}=${event.kv.value}` : `delete ${eventKey(event)}`,
    );
  }

  get revisions(): Revision[] {
    return this.events.map(eventRevision);
  }

  /** Resolves once the given number of events has arrived. Rejects if the watch fails first. */
  count(events: number): Promise<void> {
    return this.#until(
      () => this.events.length >= events,
      () => this.error,
    );
  }

  ended(): Promise<void> {
    return this.#until(
      () => this.error !== undefined,
      () => undefined,
    );
  }

  #until(holds: () => boolean, broken: () => Error | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const error = broken();
        if (!holds() && !error) return;
        this.#waiting.delete(check);
        if (holds()) resolve();
        else reject(error);
      };
      this.#waiting.add(check);
      check();
    });
  }
}
