import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { CronJob, Job } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const key = { namespace: 'default', name: 'web' };
let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
beforeEach(async () => {
  await line.gantry('delete jobs,cronjobs --all --wait=false');
  const template = {
    spec: {
      containers: [
        {
          name: 'main',
          image: 'web:1',
          command: ['serve'],
          env: [
            { name: 'A', value: '1' },
            { name: 'B', value: '$(A)' },
          ],
        },
        { name: 'side', image: 'side:1' },
      ],
    },
  };
  await line.cluster.client.create(Job, { metadata: key, spec: { type: 'Service', template } });
  await line.cluster.client.create(CronJob, {
    metadata: key,
    spec: { schedule: '@daily', jobTemplate: { spec: { template } } },
  });
});

const containers = async () => (await line.cluster.client.get(Job, key)).spec.template.spec.containers;

it('set image changes only the image of the named containers', async () => {
  expect(await line.gantry('set image job/web main=web:2')).toMatchObject({
    code: 0,
    out: 'job/web image updated\n',
  });
  expect(await containers()).toMatchObject([{ image: 'web:2', command: ['serve'] }, { image: 'side:1' }]);
  expect((await line.gantry('set image job/web main=web:2')).out).toBe('job/web unchanged\n');
  expect((await line.gantry('set image cronjob/web *=web:3')).code).toBe(0);
  const { spec } = await line.cluster.client.get(CronJob, key);
  expect(spec.jobTemplate.spec.template.spec.containers.map(({ image }) => image)).toEqual([
    'web:3',
    'web:3',
  ]);
});

it('set reports an unknown container and lists the available ones', async () => {
  const { code, err } = await line.gantry('set image job/web man=web:2');
  expect({ code, err }).toEqual({
    code: 1,
    err: 'error: container "man" not found; available containers: main, side\n',
  });
});

it('set env sets and removes variables, preserving their order', async () => {
  await line.gantry('set env job/web -c main A=2 C=3 B-');
  expect((await containers())[0]?.env).toEqual([
    { name: 'A', value: '2' },
    { name: 'C', value: '3' },
  ]);
  expect((await containers())[1]?.env ?? []).toEqual([]);
});

it('set resources keeps the values that are not specified', async () => {
  await line.gantry('set resources job/web --requests cpu=100m,memory=64Mi --limits memory=128Mi');
  await line.gantry('set resources job/web -c main --requests cpu=200m');
  expect((await containers())[0]?.resources).toMatchObject({
    requests: { cpu: '200m', memory: '64Mi' },
    limits: { memory: '128Mi' },
  });
});

it('patch merges containers by name; --type=merge replaces the list', async () => {
  const body = '{"spec":{"template":{"spec":{"containers":[{"name":"main","image":"web:2"}]}}}}';
  await line.gantry(['patch', 'job', 'web', '-p', body]);
  expect(await containers()).toMatchObject([{ image: 'web:2', command: ['serve'] }, { name: 'side' }]);
  await line.gantry(['patch', 'job', 'web', '--type=merge', '-p', body]);
  expect((await containers()).map(({ name, command }) => ({ name, command }))).toEqual([{ name: 'main' }]);
});
