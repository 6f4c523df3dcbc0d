/** Admission of image names, and the default `imagePullSecrets` of a new task. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestServer } from '../test-server.ts';

const accounts = '/api/v1/namespaces/default/serviceaccounts';
const tasks = '/apis/gantry.dev/v1/namespaces/default/tasks';
const jobs = '/apis/gantry.dev/v1/namespaces/default/jobs';
const pods = '/api/v1/namespaces/default/pods';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const specOf = (image: string, more: object = {}) => ({ containers: [{ name: 'main', image }], ...more });
const metadata = { generateName: 'made-' };

describe('an invalid image name', () => {
  it.each(['<your-image>', 'PROJECT_ID/app', '--privileged', 'a b', 'naïve…'])(
    'is accepted with a warning: %s',
    async (image) => {
      const task = await server.post(tasks, { metadata, spec: specOf(image) });
      const job = await server.post(jobs, { metadata, spec: { template: { spec: specOf(image) } } });
      const pod = await server.post(pods, { metadata, spec: specOf(image) });
      expect([task, job, pod].map(({ status }) => status)).toEqual([201, 201, 201]);
      for (const { headers } of [task, job, pod])
        expect(String(headers.warning)).toContain('containers[0].image');
    },
  );

  it('is rejected if it has trailing whitespace, as in Kubernetes', async () => {
    expect((await server.post(pods, { metadata, spec: specOf('busybox ') })).status).toBe(422);
  });
});

describe('the pull secrets of a service account', () => {
  const secretsOf = async (more: object): Promise<unknown> =>
    (await server.post(tasks, { metadata, spec: specOf('busybox', more) })).body.spec.imagePullSecrets;

  it('are used by its tasks that specify none', async () => {
    const account = (name: string) => ({ metadata: { name }, imagePullSecrets: [{ name: `of-${name}` }] });
    await server.post(accounts, account('robot'));
    expect(await secretsOf({ serviceAccountName: 'robot' })).toEqual([{ name: 'of-robot' }]);
    const own = { serviceAccountName: 'robot', imagePullSecrets: [{ name: 'own' }] };
    expect(await secretsOf(own)).toEqual([{ name: 'own' }]);
    expect(await secretsOf({})).toBeUndefined();
    await server.post(accounts, account('default'));
    expect(await secretsOf({})).toEqual([{ name: 'of-default' }]);
  });
});
