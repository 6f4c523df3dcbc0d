import { expect, it } from 'vitest';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { terminatingClaimUser } from '../../../nodeagent/volumes/claim-users.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const stop = { sinceMs: 0, graceSeconds: 30 };

function user(name: string, changes: Partial<TaskRecord> = {}, { readOnly = false, path = '/v/1' } = {}) {
  const volumes = [{ name: 'd', persistentVolumeClaim: { claimName: 'data', readOnly } }];
  const of = task({ metadata: { name, uid: name }, spec: { volumes, claimPaths: { data: path } } });
  return record(of, changes);
}

it('a task waits only for a terminating task that writes to the same volume', () => {
  const own = user('db-0-1');
  expect(terminatingClaimUser(own, [own, user('db-0-0', { stop })])).toEqual({
    claim: 'data',
    task: 'db-0-0',
  });
  const others = [
    user('runs'),
    user('reads', { stop }, { readOnly: true }),
    user('elsewhere', { stop }, { path: '/v/2' }),
  ];
  expect(terminatingClaimUser(own, [own, ...others])).toBeUndefined();
});

it('a task that has already started restarts without waiting for a terminating user of its volume', () => {
  const own = user('db-0-1');
  own.containers[0]!.starts = 1;
  expect(terminatingClaimUser(own, [user('db-0-0', { stop })])).toBeUndefined();
});
