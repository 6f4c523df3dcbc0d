import { expect, test } from 'vitest';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import type { ClusterSnapshot } from '../../../operations/cluster-snapshot.ts';
import { whyLeaving } from '../../../operations/why/leaving-why.ts';

const startMs = Date.UTC(2030, 0, 1);
const job = {
  metadata: { namespace: 'default', name: 'web', uid: 'web' },
  spec: { type: 'Service', replicas: 1, update: { maxSurge: 1, minReadySeconds: 0 } },
  status: {},
} as unknown as Job;

function taskOf(name: string, { node, status }: { node?: string; status: object }): Task {
  const owner = { kind: 'Job', name: 'web', uid: 'web', controller: true };
  return {
    metadata: { namespace: 'default', name, uid: name, ownerReferences: [owner] },
    spec: { job: 'web', index: 0, ...(node ? { nodeName: node } : {}) },
    status: { phase: 'Running', ...status },
  } as unknown as Task;
}

const leaving = taskOf('web-0-0', {
  node: 'n2',
  status: {
    conditions: [
      {
        type: 'Leaving',
        status: 'True',
        message: 'node n2 is drained',
        lastTransitionTime: new Date(startMs).toISOString(),
      },
    ],
  },
});
const why = (standIns: Task[], seconds = 1): string | undefined =>
  whyLeaving(
    leaving,
    { jobs: [job], tasks: [leaving, ...standIns] } as unknown as ClusterSnapshot,
    startMs + seconds * 1000,
  );

test("why reports the reason for a task's move and the state of its replacement", () => {
  const because = 'is being moved off n2, because node n2 is drained';
  expect(why([])).toBe(`${because}; it has no replacement yet`);
  const pending = taskOf('web-0-1', {
    status: { phase: 'Pending', pending: { message: 'no node has 4 cpu' } },
  });
  expect(why([pending])).toBe(`${because}; its replacement web-0-1 is not scheduled yet: no node has 4 cpu`);
  expect(why([taskOf('web-0-1', { node: 'n3', status: {} })])).toBe(
    `${because}; its replacement web-0-1 runs on n3`,
  );
});

test('why reports that a task stays after an abandoned move, and nothing for a task that is not being moved', () => {
  expect(why([], 700)).toBe(
    "stays on n2: it was being moved, because node n2 is drained, but the move was abandoned when no replacement became ready within the job's progress deadline",
  );
  const still = taskOf('web-0-0', { node: 'n2', status: {} });
  expect(whyLeaving(still, { jobs: [], tasks: [] } as unknown as ClusterSnapshot, startMs)).toBeUndefined();
});
