/** The task of a `gantry cp pvc/…` that was killed does not stay behind. */
import { expect, it, onTestFinished } from 'vitest';
import { PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { accessTask, root } from '../../../../operations/volumes/claim-access-task.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

it('is deleted once it has ended, unlike other tasks', async () => {
  const plane = await ControlPlane.start();
  onTestFinished(() => plane.stop());
  const { client } = plane;
  const claim = await client.create(PersistentVolumeClaim, {
    metadata: { namespace: 'default', name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const draft = accessTask(claim, { owner: root, image: undefined, readOnly: true });
  for (const name of ['a-other', 'b-waiting', 'c-ended']) {
    const key = { namespace: 'default', name };
    await client.create(Task, {
      ...draft,
      metadata: name === 'a-other' ? key : { ...key, labels: { ...draft.metadata.labels } },
    });
    const body = { status: { phase: 'Failed' } };
    if (name !== 'b-waiting')
      await client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
  }
  plane.startControllers(undefined, { isChosen: (name) => name === 'claim-access' });
  await eventually('the task is deleted', async () => (await plane.taskNames()).length < 3);
  expect(await plane.taskNames()).toEqual(['a-other', 'b-waiting']);
});
