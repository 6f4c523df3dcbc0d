/** The checks of the benchmarks `incidents` and `chaos` must be able to fail. */
import { expect, it } from 'vitest';
import { health } from '../../api/meta/health.ts';
import { type Answer, causeNamed, fixesIn, reportsHealthy } from '../../bench/kit/incidents/score.ts';
import { memoryTrend } from '../../bench/kit/shop/memory-trend.ts';
import type { Diagnosis, Problem } from '../../operations/why/diagnosis.ts';

function answer(fields: Partial<Diagnosis>, problem: Partial<Problem> = {}): Answer {
  const shared = {
    object: { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'web' },
    health: health('Degraded', 'Error'),
    cause: 'job web crashes',
    causeReason: 'Error',
    remedies: [],
  };
  return {
    diagnosis: { ...shared, suspects: [], chain: [], evidence: [], warnings: [], ...fields },
    problems: [{ ...shared, origin: shared.object, affected: [], ...problem }],
  };
}

it('a cause that appears only in the log counts only for a fault inside the program', () => {
  const logged = answer({ evidence: [{ type: 'Log', title: 'Log', lines: ['Error: redis is full'] }] });
  expect(causeNamed({ cause: [/redis/] }, logged)).toBe('no');
  expect(causeNamed({ cause: [/web/], log: /is full/ }, logged)).toBe('stated');
  expect(causeNamed({ cause: [/web/], log: /password/ }, logged)).toBe('no');
});

it('only the first suspect counts', () => {
  const suspects = ['login', 'token'].map((name) => ({
    object: { apiVersion: 'v1', kind: 'Secret', name },
    message: `Secret ${name} changed`,
  }));
  expect(causeNamed({ cause: [/login/] }, answer({ suspects }))).toBe('suspected');
  expect(causeNamed({ cause: [/token/] }, answer({ suspects }))).toBe('no');
});

it('a healthy object and an empty list of problems each count as reported healthy', () => {
  expect(reportsHealthy(answer({}))).toBe(false);
  expect(reportsHealthy(answer({ health: health('Healthy', 'Ready') }))).toBe(true);
  expect(reportsHealthy({ ...answer({}), problems: [] })).toBe(true);
});

it('every advised command that is not known to be read-only is tried once', () => {
  const advice = (...commands: string[]) => ({
    remedies: commands.map((command) => ({ description: '', command })),
  });
  const [undo, restart] = ['gantry undo job/web', 'gantry rollout restart job/web'];
  expect(fixesIn(answer(advice(undo, 'gantry logs job/web'), advice(undo, restart)))).toEqual([
    undo,
    restart,
  ]);
});

it('memory is flat despite a warm-up and garbage collections, but not with a leak', () => {
  const steady = Array.from({ length: 101 }, (_, at) => Math.min(at * 5, 100) + (at % 5) * 10);
  expect(memoryTrend(steady).isFlat).toBe(true);
  expect(memoryTrend(steady.map((value, at) => value + at / 2)).isFlat).toBe(false);
});
