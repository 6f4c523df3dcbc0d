/** What tasks tell of themselves, and what becomes of it. */
import { describe, expect, it, test } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { VirtualClock } from '../../../api/meta/clock.ts';
import { findMetric, parseExposition } from '../../../controllers/autoscaler/exposition.ts';
import { ToldMetrics } from '../../../controllers/autoscaler/told-metrics.ts';

describe('the text of Prometheus', () => {
  it('is summed up over labels, whatever stands in them', () => {
    const told = parseExposition(
      [
        '# HELP http_requests_total All of them.',
        '# TYPE http_requests_total counter',
        'http_requests_total{path="/a b}",method="get"} 3 1700000000000',
        'http_requests_total{path="\\"} 9"} 4',
        'queue_length 7',
        'broken',
        'odd NaN',
        'odd +Inf',
      ].join('\r\n'),
    );
    expect([...told]).toEqual([
      ['http_requests_total', { value: 7, isCounter: true }],
      ['queue_length', { value: 7, isCounter: false }],
    ]);
  });

  it('knows a counter by its type, or by its name', () => {
    const told = parseExposition(
      '# TYPE work counter\nwork_total 1\n# TYPE took histogram\ntook_count 2\njobs_total 3\n# TYPE all_total gauge\nall_total 4',
    );
    const counters = [...told].filter(([, { isCounter }]) => isCounter).map(([name]) => name);
    expect(counters).toEqual(['work_total', 'took_count', 'jobs_total']);
    expect(findMetric(told, 'jobs_per_second')?.value).toBe(3);
    expect(findMetric(told, 'jobs_per_minute')).toBeUndefined();
  });
});

test('a counter counts as a rate, also when it began anew', async () => {
  const [metrics, clock] = [new ToldMetrics(), new VirtualClock()];
  const tasks = [
    { metadata: { namespace: 'default', name: 'web-0-0', uid: 'u' }, status: { phase: 'Running' } },
  ];
  const read = async (value: number | string): Promise<unknown> => {
    async function* stream() {
      yield Buffer.from(`requests_total ${value}\n`);
    }
    const context = { key: 'default/web', clock, signal: new AbortController().signal, client: { stream } };
    const reader = metrics.reader({ metrics: undefined, tasks: tasks as Task[] }, context as never);
    return reader({ name: 'requests_per_second' }).then(
      (values) => values.get('web-0-0'),
      (error: Error) => error.message,
    );
  };
  const seen: unknown[] = [await read(100)];
  for (const value of [250, 10, 'NaN', 25]) {
    await clock.advance(10_000);
    seen.push(await read(value));
  }
  expect(seen).toEqual(['its rate is known when it has been read twice', 15, 1, 'no task tells it', 0.75]);
});

test('of a page that a task answers with in place of metrics, one line is told', async () => {
  const tasks = [{ metadata: { namespace: 'default', name: 'web-0-0' }, status: { phase: 'Running' } }];
  const stream = (): never => {
    throw new Error(
      '<HTML>\n<HEAD><TITLE>404 Not Found</TITLE></HEAD>\n<BODY>The URL was not found</BODY></HTML>',
    );
  };
  const { signal } = new AbortController();
  const context = { key: 'default/web', clock: new VirtualClock(), signal, client: { stream } };
  const reader = new ToldMetrics().reader({ metrics: undefined, tasks: tasks as Task[] }, context as never);
  await expect(reader({ name: 'load' })).rejects.toThrow(/^web-0-0 does not answer: 404 Not Found$/);
});
