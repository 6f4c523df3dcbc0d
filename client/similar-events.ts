/**
 * Detects when an object has had too many similar events recently. Events are similar if they differ only in
 * their message. The caller can then combine them into one Event with a count, as client-go's EventAggregator
 * does. Memory use is bounded.
 */
import type { Clock } from '../lib/clock.ts';
import { RecentMap } from '../lib/recent-map.ts';

export interface SimilarEventsOptions {
  clock: Clock;
  /**
   * The threshold for combining similar events into one Event. Combining starts when a group of similar
   * events has this many distinct messages. The count restarts if more than `windowMs` passes between two
   * messages.
   */
  most: number;
  windowMs: number;
}

interface Group {
  messages: Set<string>;
  lastMs: number;
}

const maxGroups = 4096;

export class SimilarEvents {
  readonly #options: SimilarEventsOptions;
  readonly #groups = new RecentMap<string, Group>(maxGroups);

  constructor(options: SimilarEventsOptions) {
    this.#options = options;
  }

  /**
   * Remembers an event's message. `group` is a key that identifies a set of similar events. Returns true if
   * the group has recently had so many distinct messages that this event should be aggregated with the
   * others.
   */
  shouldAggregate(group: string, message: string): boolean {
    const { clock, most, windowMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const known = this.#groups.get(group);
    const messages = known && nowMs - known.lastMs <= windowMs ? known.messages : new Set<string>();
    this.#groups.set(group, { messages, lastMs: nowMs });
    messages.add(message);
    if (messages.size < most) return false;
    const [first] = messages;
    if (first !== undefined) messages.delete(first);
    return true;
  }
}
