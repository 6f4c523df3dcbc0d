import { describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { TaskInfo, TaskStatus } from '../../../client/mesos/messages.ts';
import { groupDraft, taskDraft } from '../../../mesos/tasks/task-draft.ts';
import { lastStatusesOf, needsTermination, statusesOf } from '../../../mesos/tasks/task-statuses.ts';
import { info, launch, stored } from './tasks.ts';

const startTime = '2026-01-01T00:00:01Z';
const startedAt = '2026-01-01T00:00:02Z';
const finishedAt = '2026-01-01T00:00:09Z';
const running = { name: 'main', ready: true, restartCount: 0, state: { running: { startedAt } } };

function ended(exitCode: number, more: object = {}, status: object = {}): object {
  return { ...running, ready: false, state: { terminated: { exitCode, finishedAt, ...more } }, ...status };
}

interface Situation {
  status?: object;
  metadata?: object;
  capabilities?: string[];
  task?: Partial<TaskInfo>;
}

function taskIn({ status, metadata, capabilities = [], task }: Situation): Task {
  return stored(taskDraft(info(task), launch({ capabilities })), { startTime, ...status }, metadata);
}

const failed = (container: object, more: object = {}): object => ({
  status: { phase: 'Failed', containerStatuses: [container], ...more },
});
const disrupted = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'Preempted',
  message: 'for db',
  lastTransitionTime: startedAt,
};
const deleted = { deletionTimestamp: '2026-01-01T00:00:10Z', deletionGracePeriodSeconds: 3 };

describe('the Mesos status of a task', () => {
  it.each<[string, Situation, Partial<TaskStatus>]>([
    [
      'waits for its node',
      { status: { startTime: undefined } },
      { state: 'TASK_STAGING', source: 'SOURCE_MASTER' },
    ],
    ['is being started', { status: {} }, { state: 'TASK_STARTING' }],
    ['runs', { status: { phase: 'Running', containerStatuses: [running] } }, { state: 'TASK_RUNNING' }],
    [
      'has done its work',
      { status: { phase: 'Succeeded', containerStatuses: [ended(0)] } },
      { state: 'TASK_FINISHED', message: 'exited with code 0' },
    ],
    ['failed', failed(ended(3)), { state: 'TASK_FAILED', message: 'exited with code 3' }],
    ['broke down', failed(ended(139)), { state: 'TASK_FAILED', message: 'terminated by signal SIGSEGV' }],
    [
      'took too much memory',
      failed(ended(137, { reason: 'OOMKilled' })),
      { state: 'TASK_FAILED', source: 'SOURCE_AGENT', reason: 'REASON_CONTAINER_LIMITATION_MEMORY' },
    ],
    [
      'took too much of the disk',
      failed(ended(137), { reason: 'Evicted', message: 'volume full' }),
      { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LIMITATION_DISK', message: 'volume full' },
    ],
    [
      'took too long',
      failed(ended(143), { reason: 'DeadlineExceeded' }),
      { state: 'TASK_FAILED', reason: 'REASON_MAX_COMPLETION_TIME_REACHED' },
    ],
    [
      'cannot be run',
      failed(ended(128, { reason: 'ContainerCannotRun', message: 'no such file' })),
      { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LAUNCH_FAILED', message: 'no such file' },
    ],
    [
      'has an image that cannot be pulled',
      {
        status: {
          containerStatuses: [
            { ...running, state: { waiting: { reason: 'ErrImagePull', message: 'who?' } } },
          ],
        },
      },
      { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LAUNCH_FAILED', message: 'who?' },
    ],
    [
      'needs what could not be fetched',
      {
        status: {
          phase: 'Failed',
          initContainerStatuses: [{ ...ended(1, { message: '404' }), name: 'fetch' }],
          containerStatuses: [{ ...running, state: { waiting: { reason: 'TaskInitializing' } } }],
        },
      },
      { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LAUNCH_FAILED', message: '404' },
    ],
    [
      'ended with an unknown status',
      failed(ended(255, { reason: 'ContainerStatusUnknown' })),
      { state: 'TASK_FAILED', reason: 'REASON_EXECUTOR_TERMINATED' },
    ],
    [
      'failed its health check too often',
      {
        status: {
          phase: 'Succeeded',
          containerStatuses: [ended(0, { message: 'no answer' }, { failedProbe: 'liveness' })],
        },
      },
      {
        state: 'TASK_KILLED',
        healthy: false,
        reason: 'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED',
        message: 'no answer',
      },
    ],
    [
      'is on an unreachable node',
      { status: { phase: 'Unknown', message: 'silent' }, capabilities: ['PARTITION_AWARE'] },
      {
        state: 'TASK_UNREACHABLE',
        source: 'SOURCE_MASTER',
        reason: 'REASON_AGENT_REMOVED',
        message: 'silent',
      },
    ],
    [
      'is unreachable, for a framework without PARTITION_AWARE',
      { status: { phase: 'Unknown' } },
      { state: 'TASK_LOST' },
    ],
    [
      'stopped with its machine',
      { ...failed(ended(255, { reason: 'StoppedWithMachine' })), capabilities: ['PARTITION_AWARE'] },
      { state: 'TASK_GONE', reason: 'REASON_AGENT_REMOVED' },
    ],
    [
      'was evicted to free resources on its node',
      failed(ended(143), { reason: 'Evicted', conditions: [disrupted] }),
      { state: 'TASK_LOST', reason: 'REASON_CONTAINER_PREEMPTED' },
    ],
    [
      'is being killed',
      {
        status: { phase: 'Running', containerStatuses: [running] },
        metadata: deleted,
        capabilities: ['TASK_KILLING_STATE'],
      },
      { state: 'TASK_KILLING' },
    ],
  ])('that %s', (_, situation, expected) => {
    const statuses = statusesOf(taskIn(situation));
    expect(statuses).toHaveLength(1);
    expect(statuses[0]).toMatchObject({ task_id: { value: 't1' }, agent_id: { value: 'a-1' }, ...expected });
  });

  it.each<[string, Situation & { isNodeGone?: boolean }, Partial<TaskStatus>]>([
    ['was killed', { metadata: deleted }, { state: 'TASK_KILLED', source: 'SOURCE_EXECUTOR' }],
    [
      'was killed before its node heard of it',
      { metadata: deleted, status: { startTime: undefined } },
      { state: 'TASK_KILLED', reason: 'REASON_TASK_KILLED_DURING_LAUNCH' },
    ],
    [
      'was preempted',
      { metadata: deleted, status: { conditions: [disrupted] }, capabilities: ['PARTITION_AWARE'] },
      { state: 'TASK_GONE', reason: 'REASON_CONTAINER_PREEMPTED', message: 'for db' },
    ],
    [
      'was on a node that was taken away',
      { isNodeGone: true, status: { phase: 'Unknown' }, capabilities: ['PARTITION_AWARE'] },
      { state: 'TASK_GONE_BY_OPERATOR', reason: 'REASON_AGENT_REMOVED_BY_OPERATOR' },
    ],
    [
      'had ended before',
      { status: { phase: 'Succeeded', containerStatuses: [ended(0)] } },
      { state: 'TASK_FINISHED' },
    ],
  ])('whose object was deleted, when it %s', (_, { isNodeGone = false, ...situation }, expected) => {
    expect(lastStatusesOf(taskIn(situation), { isNodeGone })[0]).toMatchObject(expected);
  });

  it("has a stable, unique UUID and the container's ID, address and pid", () => {
    const status = {
      phase: 'Running',
      addresses: ['10.88.0.7'],
      containerStatuses: [{ ...running, containerID: 'gantry://c1', pid: 42 }],
    };
    const [first] = statusesOf(taskIn({ status }));
    expect(first).toMatchObject({
      timestamp: Date.parse(startedAt) / 1000,
      container_status: {
        container_id: { value: 'c1' },
        network_infos: [{ ip_addresses: [{ protocol: 'IPv4', ip_address: '10.88.0.7' }] }],
        executor_pid: 42,
      },
    });
    expect(Buffer.from(first!.uuid!, 'base64')).toHaveLength(16);
    expect(statusesOf(taskIn({ status }))).toEqual([first]);
    const [next] = statusesOf(taskIn({ status: { phase: 'Succeeded', containerStatuses: [ended(0)] } }));
    expect(next!.uuid).not.toBe(first!.uuid);
  });

  it('reports health only after the first successful health check', () => {
    const task = { health_check: { command: { value: 'true' } } };
    const healthAt = (ready: boolean, lastTransitionTime: string) => {
      const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime }];
      const status = { phase: 'Running', conditions, containerStatuses: [{ ...running, ready }] };
      return statusesOf(taskIn({ status, task }))[0]!.healthy;
    };
    expect(healthAt(false, startTime)).toBeUndefined();
    expect(healthAt(true, '2026-01-01T00:00:05Z')).toBe(true);
    expect(healthAt(false, '2026-01-01T00:00:08Z')).toBe(false);
  });
});

describe('a group', () => {
  const group = (...containerStatuses: object[]) => {
    const tasks = [info(), info({ task_id: { value: 't2' } })];
    const draft = groupDraft({ executor_id: { value: 'pod' } }, tasks, launch());
    return stored(draft, { phase: 'Running', startTime, containerStatuses });
  };

  it('has a state for each task and must be terminated when one task fails', () => {
    const one = { ...running, name: 'task-0' };
    const task = group(one, { ...ended(0), name: 'task-1' });
    expect(statusesOf(task).map(({ state }) => state)).toEqual(['TASK_RUNNING', 'TASK_FINISHED']);
    expect(needsTermination(task)).toBe(false);
    expect(needsTermination(group(one, { ...ended(1), name: 'task-1' }))).toBe(true);
  });
});
