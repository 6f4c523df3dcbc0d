import { describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import {
  decideDelegated,
  type ExecutorsState,
  executorArrivalTimeoutMs,
} from '../../../nodeagent/executors/decide-delegated.ts';
import {
  type DelegatedTask,
  newDelegatedTask,
  queueStatusUpdate,
} from '../../../nodeagent/executors/delegated-task.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const executorUid = 'uid-of-executor';
const executorTask = task({
  metadata: { name: 'executor', uid: executorUid },
  spec: { executorOf: { framework: '{}', info: '{}' } },
});
const running = { life: { state: 'running' as const, cid: 'c', pid: 1, startedAtMs: 0 } };
const executor = record(executorTask, {}, running);

function handed(name: string, executor: Partial<Task['spec']['executor']> = {}): DelegatedTask {
  const info = JSON.stringify({ task_id: { value: `id-${name}` } });
  const spec = { executor: { task: 'executor', info, ...executor } };
  return newDelegatedTask(task({ metadata: { name, uid: name }, spec }), 0);
}

function decide(tasks: DelegatedTask[], changes: Partial<ExecutorsState> = {}) {
  return decideDelegated({
    delegated: tasks,
    records: [executor],
    isListening: () => true,
    nowMs: 0,
    ...changes,
  });
}

const ended = (changes: Partial<TaskRecord>, termination: object): TaskRecord =>
  record(executorTask, changes, {
    life: {
      state: 'ended',
      termination: { cid: 'c', exitCode: 1, reason: 'Error', finishedAtMs: 5, ...termination },
    },
  });

describe('a task that runs in an executor', () => {
  it('is launched exactly once, after its executor subscribes', () => {
    const one = handed('one');
    expect(decide([one], { isListening: () => false })).toEqual([{ do: 'wait' }]);
    expect(decide([one])).toEqual([{ do: 'launch', executor: executorUid, tasks: [one] }]);
    one.handedTo = executorUid;
    expect(decide([one])).toEqual([{ do: 'wait' }]);
  });

  it("is not sent to another framework's executor with the same name", () => {
    const one = handed('one');
    const owner = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Framework',
      name: 'other',
      uid: 'other',
      controller: true,
    };
    one.task.metadata.ownerReferences = [owner];
    expect(decide([one])).toEqual([{ do: 'wait' }]);
  });

  it('waits until its executor has been resized to fit it', () => {
    const small = record(
      executorTask,
      {},
      { life: { ...running.life, resources: { limits: { memory: '1' } } } },
    );
    expect(decide([handed('one')], { records: [small] })).toEqual([{ do: 'wait' }]);
  });

  it('waits for its whole task group, which is launched together', () => {
    const group = { name: 'pair', size: 2 };
    const [one, two] = [handed('one', { group }), handed('two', { group })];
    expect(decide([one])).toEqual([{ do: 'wait' }]);
    expect(decide([one, two])).toEqual([
      { do: 'launch', executor: executorUid, tasks: [one, two] },
      { do: 'wait' },
    ]);
    two.stopWithin = 3;
    expect(decide([one, two])).toMatchObject([
      { do: 'end' },
      { do: 'end', verdict: { state: 'TASK_KILLED' } },
    ]);
  });

  it('is killed through its executor, and again if its grace period is shortened', () => {
    const one = { ...handed('one'), handedTo: executorUid, stopWithin: 30 };
    expect(decide([one])).toMatchObject([{ do: 'kill', within: 30 }]);
    expect(decide([{ ...one, killedWithin: 30 }])).toEqual([{ do: 'wait' }]);
    expect(decide([{ ...one, stopWithin: 1, killedWithin: 30 }])).toMatchObject([{ do: 'kill', within: 1 }]);
  });

  it('is never sent to its executor if it is killed before launch', () => {
    const verdict = { state: 'TASK_KILLED', reason: 'REASON_TASK_KILLED_DURING_LAUNCH' };
    expect(decide([{ ...handed('one'), stopWithin: 1 }])).toMatchObject([{ do: 'end', verdict }]);
  });

  it('is lost if no executor with that name appears in time', () => {
    expect(decide([handed('one')], { records: [] })).toEqual([{ do: 'wait' }]);
    const lost = decide([handed('one')], { records: [], nowMs: executorArrivalTimeoutMs });
    expect(lost).toMatchObject([{ do: 'end', verdict: { state: 'TASK_LOST' } }]);
  });

  it('is lost if a new executor has taken over the name', () => {
    const one = { ...handed('one'), handedTo: 'uid of one before' };
    expect(decide([one])).toMatchObject([{ do: 'end', verdict: { state: 'TASK_LOST' } }]);
  });

  it.each([
    [
      'before it began',
      {},
      { reason: 'ContainerNotStarted' },
      'TASK_FAILED',
      'REASON_CONTAINER_LAUNCH_FAILED',
    ],
    ['with its machine', {}, { isInterruption: true }, 'TASK_LOST', 'REASON_AGENT_REMOVED'],
    ['by itself', {}, {}, 'TASK_FAILED', 'REASON_EXECUTOR_TERMINATED'],
    ['out of memory', {}, { reason: 'OOMKilled' }, 'TASK_FAILED', 'REASON_CONTAINER_LIMITATION_MEMORY'],
    [
      'after a stop request',
      { stop: { sinceMs: 1, graceSeconds: 5 } },
      {},
      'TASK_LOST',
      'REASON_EXECUTOR_TERMINATED',
    ],
    [
      'by eviction',
      { eviction: { reason: 'Evicted', message: '' } },
      {},
      'TASK_LOST',
      'REASON_CONTAINER_PREEMPTED',
    ],
    [
      'because it never subscribed',
      { eviction: { reason: 'ExecutorSilent', message: '' } },
      {},
      'TASK_FAILED',
      'REASON_EXECUTOR_REGISTRATION_TIMEOUT',
    ],
  ] as const)('terminates if its executor exited %s', (_how, changes, end, state, reason) => {
    const records = [ended(changes, end)];
    expect(decide([handed('one')], { records })).toMatchObject([{ do: 'end', verdict: { state, reason } }]);
  });

  it('records each status update once, and none after a terminal one', () => {
    const one = handed('one');
    const status = { task_id: { value: 'id-one' }, state: 'TASK_RUNNING' as const, uuid: 'a' };
    for (const next of [
      status,
      status,
      { ...status, state: 'TASK_KILLED' as const, uuid: 'b' },
      { ...status, uuid: 'c' },
    ])
      queueStatusUpdate(one, next);
    expect(one.said.map(({ uuid }) => uuid)).toEqual(['a', 'b']);
    expect(decide([one])).toEqual([]);
  });
});
