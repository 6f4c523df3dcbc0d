// @module-tag ci
import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../../lib/random.ts';
import { type Options, SizedJob, type Use } from './sized-job.ts';

const seeds = Array.from({ length: 5 }, (_, at) => at + 1);
const auto = { mode: 'Auto' } as const;

/** Returns a load generator that drifts, occasionally jumps, and sometimes reports nothing. */
function wandering(random: Random): () => Use | undefined {
  let [cpu, memory] = [100 + random.next() * 900, 50 + random.next() * 500];
  return () => {
    const step = (amount: number, least: number): number => {
      const factor = random.next() < 0.02 ? 0.3 + random.next() * 3 : 0.97 + random.next() * 0.06;
      return Math.min(20_000, Math.max(least, amount * factor));
    };
    [cpu, memory] = [step(cpu, 1), step(memory, 1)];
    return random.next() < 0.05 ? undefined : { cpu, memory };
  };
}

describe.each(seeds)('tasks of a job with load %i', (seed) => {
  it('request more than they currently use, and keep their recommendation across a controller restart', () => {
    const random = seededRandom(seed);
    const next = wandering(random);
    const job = new SizedJob({ resources: auto, requests: { cpu: '2', memory: '1Gi' } });
    for (let at = 0; at < 400; at++) {
      const use = next();
      job.pass(use);
      if (!use) continue;
      const { cpu, memory } = job.requestsOf();
      expect(cpu + 10).toBeGreaterThanOrEqual(use.cpu * 1.05);
      expect(memory).toBeGreaterThanOrEqual(use.memory * 1.05);
      if (random.next() < 0.05) {
        const before = job.target;
        job.restartController();
        job.look();
        expect(job.target).toEqual(before);
      }
    }
  });

  it('stay within the bounds of the job', () => {
    const next = wandering(seededRandom(seed));
    const bounds = { min: { cpu: '200m', memory: '100Mi' }, max: { cpu: '1', memory: '400Mi' } };
    const job = new SizedJob({
      resources: { ...auto, ...bounds },
      requests: { cpu: '500m', memory: '200Mi' },
    });
    for (let at = 0; at < 400; at++) {
      job.pass(next());
      for (const { cpu, memory } of [job.requestsOf(), job.target ?? job.requestsOf()]) {
        expect(cpu).toBeGreaterThanOrEqual(200);
        expect(cpu).toBeLessThanOrEqual(1000);
        expect(memory).toBeGreaterThanOrEqual(100);
        expect(memory).toBeLessThanOrEqual(400);
      }
    }
  });
});

describe('a steady load', () => {
  const use = { cpu: 300, memory: 200 };
  const sizes: [string, Options['requests']][] = [
    ['far too much', { cpu: '4', memory: '8Gi' }],
    ['too little', { cpu: '100m', memory: '64Mi' }],
    ['nothing', undefined],
  ];

  it.each(sizes)(
    'converges within ten days and few resizes for tasks that requested %s',
    (_what, requests) => {
      const job = new SizedJob({ resources: auto, ...(requests ? { requests } : {}), tasks: 2 });
      for (let at = 0; at < 10 * 288; at++) job.pass(use, 5);
      expect(job.target!.cpu).toBeGreaterThanOrEqual(330);
      expect(job.target!.cpu).toBeLessThanOrEqual(380);
      if (requests) {
        expect(job.requestsOf().cpu / job.target!.cpu).toBeCloseTo(1, 0);
        expect(job.requestsOf().memory).toBeLessThanOrEqual(200 * 1.3);
      }
      expect(job.resizes).toBeLessThanOrEqual(4);
      expect(job.writes).toBeLessThan(50);
      const { writes } = job;
      for (let at = 0; at < 2 * 1440; at++)
        job.pass({ cpu: use.cpu * (1 + (at % 5) / 100), memory: 200 + (at % 5) });
      expect(job.writes - writes).toBeLessThanOrEqual(1);
    },
  );

  it('that alternates every few hours does not make the requests flap', () => {
    const job = new SizedJob({ resources: auto, requests: { cpu: '1', memory: '1Gi' } });
    const swing = (at: number): Use => (Math.floor(at / 48) % 2 ? { cpu: 800, memory: 500 } : use);
    for (let at = 0; at < 5 * 288; at++) job.pass(swing(at), 5);
    const { resizes } = job;
    for (let at = 0; at < 5 * 288; at++) job.pass(swing(at), 5);
    expect(job.resizes - resizes).toBeLessThanOrEqual(1);
    expect(job.requestsOf().cpu).toBeGreaterThan(800);
  });
});
