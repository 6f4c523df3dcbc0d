import { describe, expect, it } from 'vitest';
import { decideNode } from '../../nodeagent/decide-node.ts';
import { record, task, testUid } from '../kit/nodeagent-objects.ts';

const deleting = { deletionTimestamp: '2030-01-01T00:00:00Z', deletionGracePeriodSeconds: 7 };

describe('decideNode', () => {
  it('runs a task that the agent has no record of', () => {
    const wanted = task();
    expect(decideNode([wanted], [])).toEqual([{ do: 'run', task: wanted }]);
  });

  it.each(['Succeeded', 'Failed'])('ignores a task that is already %s', (phase) => {
    expect(decideNode([task({ status: { phase } })], [])).toEqual([]);
  });

  it("does nothing if a task's record matches the desired state", () => {
    const wanted = task();
    expect(decideNode([wanted], [record(wanted)])).toEqual([]);
  });

  it('hands a changed object to its runner', () => {
    const changed = task({ status: { phase: 'Unknown' } });
    expect(decideNode([changed], [record()])).toEqual([{ do: 'update', task: changed }]);
  });

  it('stops a deleted task with the grace the API granted', () => {
    const wanted = task({ metadata: deleting });
    expect(decideNode([wanted], [record(wanted)])).toEqual([{ do: 'stop', uid: testUid, graceSeconds: 7 }]);
  });

  it('confirms a deletion once the task is cleaned up', () => {
    const wanted = task({ metadata: deleting });
    expect(decideNode([wanted], [record(wanted, { cleaned: true })])).toEqual([
      { do: 'confirm', task: wanted },
    ]);
    expect(decideNode([wanted], [])).toEqual([{ do: 'confirm', task: wanted }]);
  });

  it('stops a task that another component marked as Failed', () => {
    const wanted = task({ status: { phase: 'Failed' } });
    expect(decideNode([wanted], [record(wanted)])).toEqual([{ do: 'stop', uid: testUid, graceSeconds: 30 }]);
  });

  it('stops a force-deleted task within seconds, whatever its grace period', () => {
    expect(decideNode([], [record()])).toEqual([{ do: 'stop', uid: testUid, graceSeconds: 5 }]);
  });

  it('drops the record of a force-deleted task once it is cleaned up', () => {
    expect(decideNode([], [record(task(), { cleaned: true })])).toEqual([{ do: 'forget', uid: testUid }]);
  });

  it('treats a task recreated under the same name as a new task', () => {
    const again = task({ metadata: { uid: 'other' } });
    expect(decideNode([again], [record()]).map((action) => action.do)).toEqual(['run', 'stop']);
  });
});
