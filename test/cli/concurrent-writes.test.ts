/** Commands whose object is written by another client between the command's read and its write. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Ingress, Job } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine, type RunOptions } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

const key = { namespace: 'default', name: 'web' };
const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec:
  type: Service
  replicas: 2
  template: {spec: {containers: [{name: main, command: [serve], ports: [{containerPort: 80}]}]}}
`;
beforeEach(async () => {
  await line.gantry('delete jobs --all --wait=false');
  await line.gantry('apply -f -', { stdin: manifest });
  await line.gantry('scale job/web --replicas 5');
});

/** Applies one of the patches before each write of the command, to the object that the command writes. */
const racing = (patches: Record<string, unknown>[], subresource?: 'status'): RunOptions => ({
  interception: {
    async call({ writes, resource }, proceed) {
      const body = writes && patches.shift();
      if (body)
        await line.cluster.client.patch(
          resource!,
          key,
          { type: 'merge', body },
          subresource && { subresource },
        );
      return proceed();
    },
  },
});
const statuses = (count: number) =>
  Array.from({ length: count }, (_each, at) => ({ status: { replicas: at + 1 } }));
const job = () => line.cluster.client.get(Job, key);

test.each([
  ['undo job/web', { spec: { replicas: 2 } }],
  ['undo job/web --to-revision v1', { spec: { replicas: 2 } }],
  ['label job/web tier=front', { metadata: { labels: { tier: 'front' } } }],
  ['annotate job/web note=x', { metadata: { annotations: { note: 'x' } } }],
  ['scale job/web --current-replicas 5 --replicas 7', { spec: { replicas: 7 } }],
  ['set image job/web main=web:2', { spec: { template: { spec: { containers: [{ image: 'web:2' }] } } } }],
])('%s succeeds while a controller updates the status', async (command, result) => {
  expect(await line.gantry(command, racing(statuses(3), 'status'))).toMatchObject({ code: 0 });
  expect(await job()).toMatchObject({ ...result, status: { replicas: 3 } });
});

test('expose keeps an annotation that a controller adds to the Ingress', async () => {
  expect(await line.gantry('expose job/web --host a.example.com')).toMatchObject({ code: 0 });
  const metadata = { annotations: { note: 'x' } };
  expect(await line.gantry('expose job/web --host b.example.com', racing([{ metadata }]))).toMatchObject({
    code: 0,
  });
  expect(await line.cluster.client.get(Ingress, key)).toMatchObject({
    metadata,
    spec: { rules: [{ host: 'a.example.com' }, { host: 'b.example.com' }] },
  });
});

test.each([
  ['undo job/web', { spec: { replicas: 9 } }, 'job/web was changed during the undo'],
  ['scale job/web --current-replicas 5 --replicas 7', { spec: { replicas: 9 } }, 'has 9 replicas'],
  ['label job/web tier=front', { metadata: { labels: { tier: 'back' } } }, 'use --overwrite'],
])("%s does not overwrite another user's change", async (command, change, message) => {
  expect(await line.gantry(command, racing([change]))).toMatchObject({
    code: 1,
    err: expect.stringContaining(message),
  });
  expect(await job()).toMatchObject(change);
});

test('a command fails if every attempt meets a conflict', async () => {
  const { code, err } = await line.gantry('undo job/web', racing(statuses(100), 'status'));
  expect([code, (await job()).spec.replicas]).toEqual([1, 5]);
  expect(err).toContain('the object has been modified');
});
