import { expect, test } from 'vitest';
import { ReconcilePacer } from '../../../../controllers/workloads/job/reconcile-pacer.ts';

const key = 'default/web';

test('a new or small job is reconciled without delay', () => {
  const pacer = new ReconcilePacer();
  expect(pacer.pauseMs(key, 0)).toBe(0);
  pacer.note(key, { tasks: 10, isQuiet: false, isNoOp: false, nowMs: 0 });
  expect(pacer.pauseMs(key, 0)).toBe(0);
});

test("status writes are limited to a few per second while a job's tasks start", () => {
  const pacer = new ReconcilePacer();
  pacer.note(key, { tasks: 20, isQuiet: true, isNoOp: false, nowMs: 1000 });
  expect(pacer.pauseMs(key, 1000)).toBe(50);
  pacer.note(key, { tasks: 3000, isQuiet: true, isNoOp: false, nowMs: 2000 });
  expect(pacer.pauseMs(key, 2000)).toBe(250);
});

test('changes to a large job are batched', () => {
  const pacer = new ReconcilePacer();
  pacer.note(key, { tasks: 3000, isQuiet: false, isNoOp: false, nowMs: 1000 });
  expect(pacer.pauseMs(key, 1000)).toBe(150);
  expect(pacer.pauseMs(key, 1150)).toBe(0);
  expect(pacer.pauseMs('default/other', 1000)).toBe(0);
});

test('live reads that find nothing to do back off to 640 ms, and the backoff resets when one finds work', () => {
  const pacer = new ReconcilePacer();
  const pauses = Array.from({ length: 7 }, () => {
    pacer.note(key, { tasks: 10, isQuiet: false, isNoOp: true, nowMs: 1000 });
    return pacer.pauseMs(key, 1000);
  });
  expect(pauses).toEqual([40, 80, 160, 320, 640, 640, 640]);
  pacer.note(key, { tasks: 10, isQuiet: false, isNoOp: false, nowMs: 1000 });
  expect(pacer.pauseMs(key, 1000)).toBe(0);
});
