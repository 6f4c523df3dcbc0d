/** Tests the start time estimate that `gantry why` shows for a pending task. */
import { describe, expect, it } from 'vitest';
import type { Job } from '../../../api/kinds/resources.ts';
import {
  estimateGangStart,
  estimateStart,
  formatStartEstimate,
  longestCompetingDeadlineMs,
} from '../../../scheduler/what-if/start-estimate.ts';
import { WhatIfCluster } from '../../../scheduler/what-if/what-if-cluster.ts';
import { nodeOf, type TestTaskOptions, taskOf } from '../core-cluster.ts';

const nowMs = Date.parse('2030-01-01T01:00:00Z');
const times = { nowMs, movesAfterMs: 60_000 };

function running(name: string, words: TestTaskOptions, startTime: string, finishTime?: string) {
  const task = taskOf(name, words);
  const phase = finishTime === undefined ? ('Running' as const) : ('Succeeded' as const);
  return { ...task, status: { phase, startTime, ...(finishTime === undefined ? {} : { finishTime }) } };
}

const asked = taskOf('large', { requests: { memory: '6Gi' }, created: '2030-01-01T00:00:00Z' });

function textIn(nodes: number, tasks: ReturnType<typeof running>[]): string | undefined {
  const cluster = new WhatIfCluster(
    Array.from({ length: nodes }, (_, at) => nodeOf(`n${at + 1}`)),
    tasks,
  );
  const outlook = estimateStart(cluster, asked, times);
  return outlook && formatStartEstimate(outlook);
}

it("the estimate lies between the blocking job's past run times and its deadline", () => {
  const a = { job: 'a', requests: { memory: '4Gi' }, activeDeadlineSeconds: 4200 };
  expect(
    textIn(1, [
      running('a-0', { ...a, nodeName: 'n1' }, '2030-01-01T00:50:00Z'),
      running('a-1', { ...a, nodeName: 'n1' }, '2030-01-01T00:00:00Z', '2030-01-01T00:20:00Z'),
    ]),
  ).toBe('in 10 to 60 minutes, when job/a finishes, on n1');
});

it('the estimate is short when a service can be moved', () => {
  const web = { job: 'web', restartPolicy: 'Always' as const, requests: { memory: '3Gi' } };
  const tasks = ['n1', 'n2'].map((nodeName) =>
    running(`web-${nodeName}`, { ...web, nodeName }, '2030-01-01T00:50:00Z'),
  );
  expect(textIn(2, tasks)).toBe('within 2 minutes, when task/web-n1 has moved to another node, on n1');
});

it('there is no estimate when the blocking tasks cannot move and have no deadline', () => {
  const web = { job: 'web', restartPolicy: 'Always' as const, requests: { memory: '4Gi' }, nodeName: 'n1' };
  expect(textIn(1, [running('web-0', web, '2030-01-01T00:50:00Z')])).toBeUndefined();
});

describe('a gang starts', () => {
  const ranks = Array.from({ length: 3 }, (_, at) =>
    taskOf(`r-${at}`, { job: 'r', gang: { minMember: 3 }, requests: { memory: '6Gi' } }),
  );
  const clusterOf = (...deadlines: number[]) =>
    new WhatIfCluster(
      ['n1', 'n2', 'n3'].map((name) => nodeOf(name)),
      deadlines.map((activeDeadlineSeconds, at) => {
        const words = {
          job: `j${at}`,
          nodeName: `n${at + 1}`,
          requests: { memory: '4Gi' },
          activeDeadlineSeconds,
        };
        return running(`j${at}-0`, words, '2030-01-01T00:50:00Z');
      }),
    );
  const textOf = (cluster: WhatIfCluster): string | undefined => {
    const outlook = estimateGangStart(cluster, ranks, times);
    return outlook && formatStartEstimate(outlook);
  };

  it('when the last blocking task has finished', () => {
    expect(textOf(clusterOf(4200, 1200))).toBe('within 60 minutes, when job/j1, job/j0 finish, on n2, n1');
  });

  it('at an unknown time if a blocking task has no deadline', () => {
    const endless = running('web-0', { job: 'web', nodeName: 'n3', requests: { memory: '4Gi' } }, '');
    const cluster = clusterOf(4200, 1200);
    expect(textOf(new WhatIfCluster(cluster.nodes, [...cluster.tasks, endless]))).toBeUndefined();
  });
});

describe('before capacity is held for a task', () => {
  const a = { job: 'a', requests: { memory: '4Gi' }, activeDeadlineSeconds: 900 };
  const cluster = new WhatIfCluster(
    [nodeOf('n1')],
    [running('a-0', { ...a, nodeName: 'n1' }, '2030-01-01T00:46:00Z')],
  );
  const jobA = (completions: number) =>
    ({
      metadata: { namespace: 'default', name: 'a' },
      spec: { type: 'Batch', completions, template: { spec: { activeDeadlineSeconds: 900 } } },
      status: { succeeded: 1, replicas: 1 },
    }) as Job;
  const textOf = (
    created: string,
    toCome: Parameters<typeof longestCompetingDeadlineMs>[1],
  ): string | undefined => {
    const task = taskOf('large', { requests: { memory: '6Gi' }, created });
    const outlook = estimateStart(cluster, task, {
      ...times,
      futureTaskDurationMs: longestCompetingDeadlineMs(task, toCome),
    });
    return outlook && formatStartEstimate(outlook);
  };

  it('its estimate includes the tasks that may still be placed ahead of it', () => {
    const bound = 'within 17 minutes, when job/a finishes, on n1';
    expect(textOf('2030-01-01T01:00:00Z', { waiting: [taskOf('a-1', a)], jobs: [] })).toBe(bound);
    expect(textOf('2030-01-01T01:00:00Z', { waiting: [], jobs: [jobA(3)] })).toBe(bound);
  });

  it('its estimate adds nothing if no more tasks will arrive, or once capacity is held', () => {
    const bound = 'within 1 minute, when job/a finishes, on n1';
    expect(textOf('2030-01-01T01:00:00Z', { waiting: [], jobs: [jobA(2)] })).toBe(bound);
    expect(textOf('2030-01-01T00:57:00Z', { waiting: [], jobs: [jobA(3)] })).toBe(bound);
  });
});
