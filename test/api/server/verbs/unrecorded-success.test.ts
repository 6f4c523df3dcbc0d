/** An eviction does not remove a succeeded task before its job has recorded the success. */
import { expect, it } from 'vitest';
import { addNode, jobDraft, jobs, TestServer, taskDraft, tasks } from '../test-server.ts';

it.each([
  ['an index that the job has recorded', 1, '1', 201],
  ['an index that the job has not recorded', 1, '0', 429],
  ['an index that the job no longer wants', 5, '0', 201],
])('answers the eviction of %s', async (_, index, completedIndexes, status) => {
  const server = await TestServer.start();
  try {
    await addNode(server, 'n1', { cpu: '4', pods: '20' });
    const { body: job } = await server.post(
      jobs,
      jobDraft('sum', { type: 'Batch', replicas: undefined, completions: 3 }),
    );
    const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'sum', uid: job.metadata.uid };
    const draft = taskDraft('sum-0') as { spec: object };
    await server.post(tasks, {
      ...draft,
      metadata: { name: 'sum-0', ownerReferences: [{ ...owner, controller: true }] },
      spec: { ...draft.spec, job: 'sum', index, attempt: 0 },
    });
    const binds = [{ namespace: 'default', name: 'sum-0', node: 'n1' }];
    await server.post('/apis/gantry.dev/v1/plans', { binds });
    await server.mergePatch(`${tasks}/sum-0/status`, { status: { phase: 'Succeeded' } });
    await server.mergePatch(`${jobs}/sum/status`, { status: { completedIndexes } });

    const answer = await server.post(`${tasks}/sum-0/eviction`, { metadata: { name: 'sum-0' } });
    expect(answer.status).toBe(status);
    expect((await server.get(`${tasks}/sum-0`)).status).toBe(status === 429 ? 200 : 404);
  } finally {
    await server.close();
  }
});
