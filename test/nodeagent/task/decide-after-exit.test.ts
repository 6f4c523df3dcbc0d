import { describe, expect, it } from 'vitest';
import { decideAfterExit } from '../../../nodeagent/task/decide-after-exit.ts';
import type { ContainerLife, Termination } from '../../../nodeagent/task/task-record.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const running: ContainerLife = { state: 'running', cid: 'c', pid: 1, startedAtMs: 1000 };
const stop = { sinceMs: 3000, graceSeconds: 10 };
const failed: Termination = { cid: 'c', exitCode: 1, reason: 'Error', finishedAtMs: 5000 };
const done: Termination = { ...failed, exitCode: 0, reason: 'Completed' };

function endOf(own: ReturnType<typeof record>, end: Termination, terminationText?: string) {
  return decideAfterExit(own, own.containers[0]!, { end, terminationText, nowMs: 6000 });
}

describe('a container that has exited', () => {
  it('restarts immediately the first time, then with a back-off and a warning', () => {
    const always = task({ spec: { restartPolicy: 'Always' } });
    const first = endOf(record(always, {}, { life: running }), failed);
    expect(first.changes).toMatchObject({
      life: { state: 'waiting', reason: 'Error', retryAtMs: 6000 },
      failures: 1,
      last: { ...failed, startedAtMs: 1000 },
    });
    expect(first.warnings).toEqual([]);
    const second = endOf(record(always, {}, { life: running, failures: 1 }), failed);
    expect(second.changes.life).toMatchObject({ reason: 'CrashLoopBackOff', retryAtMs: 16_000 });
    expect(second.warnings).toEqual([
      { reason: 'BackOff', message: 'back-off 10 s restarting failed container main' },
    ]);
  });

  it.each([
    ['with the cluster', { lost: { reason: 'StoppedWithCluster', message: 'stopped' } }, {}],
    [
      'to be restarted to apply new resource requests or limits',
      {},
      { stop: { ...stop, message: 'stopped', isInterruption: true } },
    ],
  ] as const)('%s restarts immediately every time, without counting a failure', (_why, task, life) => {
    const own = record(undefined, task, { life: { ...running, ...life }, failures: 3 });
    const { changes, warnings } = endOf(own, { ...failed, ...('lost' in task ? task.lost : {}) });
    expect(changes).toMatchObject({ failures: 3, life: { retryAtMs: 6000, message: 'stopped' } });
    expect(warnings).toEqual([]);
  });

  it('is not restarted if its task is stopping or its restart policy forbids it', () => {
    const stopping = record(task({ spec: { restartPolicy: 'Always' } }), { stop }, { life: running });
    const successful = record(task({ spec: { restartPolicy: 'OnFailure' } }), {}, { life: running });
    const termination = { ...done, startedAtMs: 1000 };
    for (const own of [stopping, successful])
      expect(endOf(own, done).changes).toEqual({ life: { state: 'ended', termination, knownSinceMs: 6000 } });
  });

  it.each([
    [0, 0, failed, 'ended'],
    [-1, 0, done, 'ended'],
    [-1, 9, failed, 'waiting'],
    [2, 1, failed, 'waiting'],
    [2, 2, failed, 'ended'],
    [0, 0, { ...done, isInterruption: true }, 'waiting'],
    [0, 0, { ...failed, reason: 'ContainerStatusUnknown' }, 'waiting'],
  ] as const)('with %i retries, after %i failures and %j, is %s', (retries, failures, end, state) => {
    const own = record(task({ spec: { restartPolicy: 'Always' } }), {}, { life: running, failures });
    own.task.metadata.annotations = {
      'compose.gantry.dev/containers': JSON.stringify({ main: { retries } }),
    };
    expect(endOf(own, end).changes.life.state).toBe(state);
  });

  it('counts as failed if a probe killed it, whatever its exit code', () => {
    const why = { message: 'liveness probe failed', failedProbe: 'liveness' } as const;
    const life: ContainerLife = { ...running, stop: { ...stop, ...why } };
    const { changes } = endOf(record(task({ spec: { restartPolicy: 'OnFailure' } }), {}, { life }), done);
    expect(changes).toMatchObject({ life: { state: 'waiting' }, last: why });
  });

  it("reports its own termination message in preference to the agent's", () => {
    const life: ContainerLife = { ...running, stop: { ...stop, message: 'liveness probe failed' } };
    const { changes } = endOf(
      record(task({ spec: { restartPolicy: 'Never' } }), {}, { life }),
      done,
      'disk gone',
    );
    expect(changes.life).toMatchObject({ termination: { message: 'disk gone' } });
  });

  it('produces a warning if it was OOM-killed', () => {
    const { warnings } = endOf(record(task(), {}, { life: running }), { ...failed, reason: 'OOMKilled' });
    expect(warnings).toMatchObject([{ reason: 'OOMKilled' }]);
  });
});
