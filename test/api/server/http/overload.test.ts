import { describe, expect, it } from 'vitest';
import { InFlightLimits, type Lane } from '../../../../api/server/http/overload.ts';
import { Metrics } from '../../../../api/server/metrics.ts';

/** Simulates requests that stay in flight until `finish` is called. */
class Load {
  readonly metrics = new Metrics();
  readonly #limits = new InFlightLimits(this.metrics);
  readonly #releases: (() => void)[] = [];
  readonly refusals: unknown[] = [];

  /** Sends `count` requests and returns how many were admitted. */
  send(user: string, count: number, lane: Lane = 'write'): number {
    const before = this.#releases.length;
    for (let sent = 0; sent < count; sent++) {
      try {
        this.#releases.push(this.#limits.enter(lane, user));
      } catch (error) {
        this.refusals.push(error);
      }
    }
    return this.#releases.length - before;
  }

  finish(): void {
    for (const release of this.#releases.splice(0)) release();
  }
}

describe('requests in flight', () => {
  it('of one user take at most half of a lane, so that another user is still admitted', () => {
    const load = new Load();
    expect(load.send('greedy', 500)).toBe(100);
    expect(load.send('modest', 20)).toBe(20);
    expect(load.refusals[0]).toMatchObject({
      reason: 'TooManyRequests',
      details: { retryAfterSeconds: 1 },
    });
  });

  it('of several greedy users leave capacity for a later user', () => {
    const load = new Load();
    for (let round = 0; round < 200; round++) for (const user of ['a', 'b', 'c']) load.send(user, 1);
    expect(load.send('modest', 20)).toBe(20);
  });

  it('of users who have filled a lane leave two slots for each newcomer, up to a quarter more', () => {
    const load = new Load();
    const held = Array.from({ length: 40 }, (_, index) => load.send(`user-${index}`, 500));
    expect(held.slice(0, 10)).toEqual([100, 50, 25, 13, 6, 3, 2, 2, 2, 2]);
    expect(held.reduce((sum, count) => sum + count)).toBe(250);
  });

  it('release their slots when they end', () => {
    const load = new Load();
    load.send('greedy', 500);
    load.finish();
    expect(load.send('greedy', 500)).toBe(100);
  });

  it('of one lane do not count in another', () => {
    const load = new Load();
    load.send('greedy', 500, 'write');
    expect(load.send('greedy', 500, 'read')).toBe(200);
  });

  it('in the system lane have a total limit, but none per user', () => {
    const load = new Load();
    expect(load.send('system:node:n1', 500, 'system')).toBe(400);
  });

  it('are counted in metrics, as are rejections with their reason', async () => {
    const load = new Load();
    load.send('greedy', 101);
    load.send('system:node:n1', 401, 'system');
    const text = await load.metrics.text();
    expect(text).toContain('apiserver_current_inflight_requests{lane="write",request_kind="mutating"} 100');
    expect(text).toContain('apiserver_rejected_requests_total{lane="write",reason="share"} 1');
    expect(text).toContain('apiserver_rejected_requests_total{lane="system",reason="full"} 1');
  });
});
