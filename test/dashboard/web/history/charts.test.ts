/** Tests the history charts: their time range, their lines and the labels of their markers. */
import { expect, test } from 'vitest';
import { chartsOf, marksOf } from '../../../../dashboard/web/history/measured-lines.ts';
import { afterKey, moved, zoomed } from '../../../../dashboard/web/history/range.ts';
import { partOf, racksOf } from '../../../../dashboard/web/nodes/node-places.ts';

const minuteMs = 60_000;
const whole = { fromMs: 0, toMs: 100 * minuteMs };
const range = { fromMs: 40 * minuteMs, toMs: 60 * minuteMs };

test('panning and zooming keep a chart within the available time range', () => {
  expect(moved(range, 80 * minuteMs, whole)).toEqual({ fromMs: 80 * minuteMs, toMs: 100 * minuteMs });
  expect(zoomed(range, 0.5, { aroundMs: 40 * minuteMs, whole })).toEqual({
    fromMs: 40 * minuteMs,
    toMs: 50 * minuteMs,
  });
  expect(afterKey('ArrowLeft', range, whole)).toEqual({ fromMs: 35 * minuteMs, toMs: 55 * minuteMs });
  expect(afterKey('-', range, whole)).toEqual({ fromMs: 30 * minuteMs, toMs: 70 * minuteMs });
  expect(afterKey('0', range, whole)).toEqual(whole);
  expect(afterKey('Tab', range, whole)).toBeUndefined();
  const closest = zoomed(range, 0.001, { aroundMs: 50 * minuteMs, whole });
  expect(closest.toMs - closest.fromMs).toBe(5 * minuteMs);
});

test('measured metrics become lines in a suitable unit, and missing metrics get no line', () => {
  const values = {
    cpu: [250, null],
    memory: [2 ** 30, 2 ** 31],
    memoryRoom: [2 ** 33, 2 ** 33],
    running: [2, 3],
  };
  const [cpu, memory, tasks] = chartsOf({ of: 'node', times: [1, 2], series: [{ name: 'n1', values }] });
  expect(cpu).toMatchObject({ title: 'CPU, cores', lines: [{ label: 'used', values: [0.25, null] }] });
  expect(memory).toMatchObject({
    title: 'Memory, GiB',
    lines: [
      { label: 'used', values: [1, 2] },
      { label: 'capacity', values: [8, 8] },
    ],
  });
  expect(memory?.format(0.5)).toBe('512 MiB');
  expect(tasks?.lines).toMatchObject([{ label: 'running', values: [2, 3] }]);
  expect(chartsOf({ of: 'node', times: [], series: [] })).toEqual([]);
});

test('markers show what was changed and which nodes failed', () => {
  const time = '2030-01-07T18:04:00Z';
  const image =
    'spec.template.spec.containers[0].image: web:1.8 → web:1.9, spec.replicas: 1 → 2  by ann, apply';
  const happened = [
    { time, kind: 'Job', name: 'web', what: 'Changed', user: 'ann', details: image },
    { time, kind: 'Task', name: 'web-0-0', what: 'BackOff', isWarning: true, details: '' },
    { time, kind: 'Node', name: 'n1', what: 'NodeNotReady', isWarning: true, details: '' },
    { time, kind: 'Node', name: 'n1', what: 'Created', user: 'ann', details: '' },
    { time, kind: 'Node', name: 'n1', what: 'Changed', user: 'system:gantry-controllers', details: '' },
  ] as const;
  expect(marksOf(happened, 'job').map(({ text }) => text)).toEqual([
    'image web:1.8 → web:1.9',
    'web-0-0 back off',
    'n1 not ready',
  ]);
  expect(marksOf(happened, 'cluster').map(({ text }) => text)).toEqual([
    'web image web:1.8 → web:1.9',
    'n1 not ready',
  ]);
});

test('nodes are grouped by zone and rack, in natural sort order', () => {
  const node = (name: string, zone?: string, rack?: string) => ({ name, zone, rack });
  const zones = racksOf([
    node('n10', 'z1', 'z1-r0'),
    node('alone'),
    node('n2', 'z1', 'z1-r0'),
    node('n3', 'z0', 'r9'),
  ]);
  expect(
    zones.map(({ zone, racks }) => [
      zone,
      racks.map(({ rack, nodes }) => [rack, nodes.map(({ name }) => name)]),
    ]),
  ).toEqual([
    ['z0', [['r9', ['n3']]]],
    ['z1', [['r0', ['n2', 'n10']]]],
    ['no zone', [['no rack', ['alone']]]],
  ]);
  const values = { cpuRequests: [1, 500], cpuRoom: [1, 2000] };
  expect(partOf({ name: 'n1', values }, 'cpuRequests')).toBe(0.25);
  expect(partOf({ name: 'n1', values }, 'cpu')).toBeUndefined();
  expect(partOf(undefined, 'cpu')).toBeUndefined();
});
