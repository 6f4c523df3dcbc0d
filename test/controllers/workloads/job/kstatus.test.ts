import { expect, it } from 'vitest';
import type { Condition } from '../../../../api/meta/conditions.ts';
import { kstatusConditions } from '../../../../controllers/workloads/job/kstatus.ts';

const progressing = (status: 'True' | 'False', reason: string): Condition => ({
  type: 'Progressing',
  status,
  reason,
});
const isTrue = (type: string): Condition => ({ type, status: 'True' });

/**
 * kstatus reports Failed if `Stalled` is true, InProgress if `Reconciling` is true, and otherwise Current
 * based on `Ready`.
 */
it.each<[string, string, Condition[], string]>([
  [
    'a service whose tasks are all up to date',
    'Running',
    [progressing('True', 'NewTasksAvailable')],
    'Ready=True',
  ],
  ['an update under way', 'Updating', [progressing('True', 'TasksUpdating')], 'Ready=False Reconciling=True'],
  ['an update that waits to be promoted', 'Updating', [progressing('True', 'CanariesReady')], 'Ready=True'],
  [
    'an update that makes no progress',
    'Updating',
    [progressing('False', 'ProgressDeadlineExceeded')],
    'Ready=False Stalled=True',
  ],
  [
    'an update that was reverted',
    'Running',
    [progressing('True', 'NewTasksAvailable'), isTrue('Reverted')],
    'Ready=False Stalled=True',
  ],
  ['a batch job that waits for a node', 'Pending', [], 'Ready=False Reconciling=True'],
  ['a batch job that runs', 'Running', [], 'Ready=True'],
  ['a batch job that is done', 'Complete', [isTrue('Complete')], 'Ready=True'],
  ['a batch job that failed', 'Failed', [isTrue('Failed')], 'Ready=False Stalled=True'],
  ['a job that is suspended', 'Suspended', [isTrue('Suspended')], 'Ready=True'],
  ['a job that its queue has not admitted', 'Queued', [], 'Ready=False Reconciling=True'],
])('%s', (_fact, phase, conditions, expected) => {
  const standing = kstatusConditions(phase, conditions);
  expect(standing.map(({ type, status }) => `${type}=${status}`).join(' ')).toBe(expected);
});
