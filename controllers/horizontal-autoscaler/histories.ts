/** What autoscalers recommended and did lately, by key, on a clock that never jumps. Only for their windows: who has none starts one. */
import { type History, longestWindowMs, type Recommendation } from './limits.ts';

export class Histories {
  readonly #histories = new Map<string, History>();
  readonly #writtenMs = new Map<string, number>();

  /** Of one that is seen for the first time, what it has counts as recommended. */
  of(key: string, replicas: number, atMs: number): History {
    const known = this.#histories.get(key);
    if (known) return known;
    const first = { recommendations: [{ atMs, replicas }], changes: [] };
    this.#histories.set(key, first);
    return first;
  }

  add(
    key: string,
    { recommended, change, atMs }: { recommended: number; change: number; atMs: number },
  ): void {
    const { recommendations, changes } = this.of(key, recommended, atMs);
    const recent = (one: Recommendation): boolean => one.atMs > atMs - longestWindowMs;
    this.#histories.set(key, {
      recommendations: [...recommendations.filter(recent), { atMs, replicas: recommended }],
      changes:
        change === 0 ? changes.filter(recent) : [...changes.filter(recent), { atMs, replicas: change }],
    });
  }

  /** When its status was written last, by this process. */
  writtenMs(key: string): number {
    return this.#writtenMs.get(key) ?? Number.NEGATIVE_INFINITY;
  }

  wrote(key: string, atMs: number): void {
    this.#writtenMs.set(key, atMs);
  }

  forget(key: string): void {
    this.#histories.delete(key);
    this.#writtenMs.delete(key);
  }
}
