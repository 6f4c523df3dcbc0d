/** Tests how the autoscaler scrapes and interprets the metrics that tasks expose. */
import { describe, expect, it, test } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import {
  findMetric,
  parseExposition,
} from '../../../../controllers/autoscaling/horizontal-autoscaler/exposition.ts';
import { TaskMetricsScraper } from '../../../../controllers/autoscaling/horizontal-autoscaler/task-metrics-scraper.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

describe('the Prometheus text parser', () => {
  it('returns one value per label set, whatever characters the labels contain', () => {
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
    expect([...told].map(([name, { series, isCounter }]) => [name, [...series.values()], isCounter])).toEqual(
      [
        ['http_requests_total', [3, 4], true],
        ['queue_length', [7], false],
      ],
    );
  });

  it('recognizes a counter by its type or its name', () => {
    const told = parseExposition(
      '# TYPE work counter\nwork_total 1\n# TYPE took histogram\ntook_count 2\njobs_total 3\n# TYPE all_total gauge\nall_total 4',
    );
    const counters = [...told].filter(([, { isCounter }]) => isCounter).map(([name]) => name);
    expect(counters).toEqual(['work_total', 'took_count', 'jobs_total']);
    expect(findMetric(told, 'jobs_per_second')?.series.get('')).toBe(3);
    expect(findMetric(told, 'jobs_per_minute')).toBeUndefined();
  });
});

/**
 * Scrapes a task that returns the given responses ten seconds apart. Returns the metric's value, or the error
 * message, for each scrape.
 */
async function valuesOf(name: string, answers: readonly string[]): Promise<unknown[]> {
  const [metrics, clock] = [new TaskMetricsScraper(), new VirtualClock()];
  const tasks = [
    { metadata: { namespace: 'default', name: 'web-0-0', uid: 'u' }, status: { phase: 'Running' } },
  ];
  const seen: unknown[] = [];
  for (const answer of answers) {
    async function* stream() {
      yield Buffer.from(answer);
    }
    const context = { key: 'default/web', clock, signal: new AbortController().signal, client: { stream } };
    const reader = metrics.reader({ metrics: undefined, tasks: tasks as Task[] }, context as never);
    seen.push(
      await reader({ name }).then(
        (values) => values.get('web-0-0'),
        (error: Error) => error.message,
      ),
    );
    await clock.advance(10_000);
  }
  return seen;
}

const readOnce = 'the rate is not available until the counter has been scraped twice';

test('a counter is converted to a rate, even across a reset', async () => {
  const answers = [100, 250, 10, 'NaN', 25].map((value) => `requests_total ${value}`);
  expect(await valuesOf('requests_per_second', answers)).toEqual([
    readOnce,
    15,
    1,
    'no task exposes this metric',
    0.75,
  ]);
});

test('a counter series that disappears, reappears or resets does not cause a spike', async () => {
  const answers = [[1_000_000, 5000], [1_000_010, 5010], [1_000_020], [1_000_030, 5030], [1_000_040, 10]].map(
    (workers) => workers.map((value, at) => `requests_total{worker="${at}"} ${value}`).join('\n'),
  );
  expect(await valuesOf('requests_per_second', answers)).toEqual([readOnce, 2, 1, 1, 2]);
});

test('a negative or infinite gauge is an error and does not count as an idle task', async () => {
  const answers = ['load{a="1"} 3\nload{a="2"} 4', 'load -1', 'load{a="1"} 1e308\nload{a="2"} 1e308'];
  expect(await valuesOf('load', answers)).toEqual([
    7,
    'task web-0-0 reports the invalid value -1; metric load must be finite and not negative',
    'task web-0-0 reports the invalid value Infinity; metric load must be finite and not negative',
  ]);
});

test('an HTML error page from a task is summarized in one line', async () => {
  const tasks = [{ metadata: { namespace: 'default', name: 'web-0-0' }, status: { phase: 'Running' } }];
  const stream = (): never => {
    throw new Error(
      '<HTML>\n<HEAD><TITLE>404 Not Found</TITLE></HEAD>\n<BODY>The URL was not found</BODY></HTML>',
    );
  };
  const { signal } = new AbortController();
  const context = { key: 'default/web', clock: new VirtualClock(), signal, client: { stream } };
  const reader = new TaskMetricsScraper().reader(
    { metrics: undefined, tasks: tasks as Task[] },
    context as never,
  );
  await expect(reader({ name: 'load' })).rejects.toThrow(/^failed to scrape task web-0-0: 404 Not Found$/);
});
