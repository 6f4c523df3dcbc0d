import { expect, it } from 'vitest';
import { statusPatch } from '../../../nodeagent/task/status-patch.ts';

const failed = { phase: 'Failed', reason: 'Error', message: 'old wording' } as const;

it('keeps the message of a finished task when only the wording differs', () => {
  expect(statusPatch(failed, { ...failed, message: 'new wording' })).toBeUndefined();
});

it('updates the message when the reason changes, or while the task is not finished', () => {
  const evicted = { reason: 'Evicted', message: 'the node was low on memory' };
  expect(statusPatch(failed, { ...failed, ...evicted })).toEqual(evicted);
  const pending = { phase: 'Pending', message: 'pulling' } as const;
  expect(statusPatch(pending, { ...pending, message: 'mounting' })).toEqual({ message: 'mounting' });
});
