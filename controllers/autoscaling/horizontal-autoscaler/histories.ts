/**
 * The recent recommendations and scaling changes of each autoscaler, by object key, with monotonic
 * timestamps. They are needed only for stabilization windows and rate limits, so they are held in memory.
 */
import { getOrCreate } from '../../../lib/maps.ts';
import { type History, longestWindowMs, type Recommendation } from './limits.ts';

export class Histories {
  readonly #histories = new Map<string, History>();
  readonly #writtenMs = new Map<string, number>();

  /**
   * Returns the history of recommendations and scaling changes for one HorizontalPodAutoscaler or autoscaled
   * job, identified by `key`. If there is no history yet, creates one with the current replica count as its
   * first recommendation.
   */
  of(key: string, replicas: number, atMs: number): History {
    return getOrCreate(this.#histories, key, () => ({ recommendations: [{ atMs, replicas }], changes: [] }));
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

  /** Returns the time when this process last wrote the status of the object with this key. */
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
