import { afterAll, beforeAll, expect, it } from 'vitest';
import { Job, Node } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const { client, clock } = line.cluster;
  await client.create(Node, { metadata: { name: 'n1' } });
  const allocatable = { cpu: '10', memory: '10Gi', pods: '10' };
  await client.patch(
    Node,
    { name: 'n1' },
    { type: 'merge', body: { status: { allocatable } } },
    { subresource: 'status' },
  );
  const add = async (
    name: string,
    requests: Record<string, string>,
    target?: Record<string, string>,
    owner?: object,
  ) => {
    const template = { spec: { containers: [{ name: 'main', image: 'busybox', resources: { requests } }] } };
    const metadata = { namespace: 'default', name, ...(owner ? { ownerReferences: [owner] } : {}) };
    await client.create(Job, {
      metadata: metadata as never,
      spec: { type: 'Service', replicas: 2, template } as never,
    });
    const containers = [{ name: 'main', target, lowerBound: target, upperBound: target }];
    const since = new Date(clock.now() - 7 * 86_400_000).toISOString();
    const recommendation = target
      ? { containers, since, ...(name === 'small' ? {} : { enoughSince: since }) }
      : undefined;
    const body = { status: { replicas: 2, ...(recommendation ? { recommendation } : {}) } };
    await client.patch(
      Job,
      { namespace: 'default', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  };
  await add('small', { cpu: '100m', memory: '64Mi' }, { cpu: '200m', memory: '128Mi' });
  await add(
    'wide',
    { cpu: '1', memory: '1Gi' },
    { cpu: '310m', memory: '512Mi' },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      name: 'shop',
      uid: 'some',
      controller: true,
    },
  );
  await add('fits', { cpu: '100m', memory: '64Mi' }, { cpu: '100m', memory: '64Mi' });
  await add('new', { cpu: '100m' });
});
afterAll(() => line.stop());

it('shows the recommended requests, largest saving first', async () => {
  expect((await line.gantry('plan resize')).out.split('\n')).toEqual([
    'NAME              TASKS   CPU           MEMORY           FREES           MODE        WATCHED',
    'deployment/shop   2       1 → 310m      1024Mi → 512Mi   1380m, 1024Mi   Recommend   7d',
    'job/small         2       100m → 200m   64Mi → 128Mi     -200m, -128Mi   Recommend   7d, too short',
    '',
    'In total, resizing frees 1180m of cpu (12% of the cluster) and 896Mi of memory (9% of the cluster).',
    '1 job has the right size.',
    'No usage data yet for job/new.',
    '',
  ]);
});

it('selects jobs by job name or workload name', async () => {
  expect((await line.gantry('plan resize deployment/shop')).out).toMatch(/^NAME.*\ndeployment\/shop .*\n\n/);
  const { jobs, frees } = JSON.parse((await line.gantry('plan resize small -o json')).out);
  expect(jobs).toMatchObject([{ name: 'small', requests: { cpu: '100m' }, target: { cpu: '200m' } }]);
  expect(frees).toEqual({ cpu: '-200m', memory: '-128Mi' });
  expect(await line.gantry('plan resize none')).toMatchObject({
    code: 1,
    err: expect.stringContaining('"none"'),
  });
});

it('describe shows the recommendation', async () => {
  expect((await line.gantry('describe job small')).out).toMatch(
    /Vertical autoscaling:\n.*Mode: +Recommend\n/,
  );
});

it('reports increases, and keeps the requests that horizontal autoscaling depends on', async () => {
  expect((await line.gantry('plan resize small')).out).toContain(
    'In total, resizing takes 200m of cpu (2% of the cluster) and 128Mi of memory (1% of the cluster).',
  );
  const key = { namespace: 'default', name: 'small' };
  const body = { status: { recommendation: { scaledBy: ['cpu'] } } };
  await line.cluster.client.patch(Job, key, { type: 'merge', body }, { subresource: 'status' });
  expect((await line.gantry('plan resize small')).out.split('\n').slice(1)).toEqual([
    'job/small   2       100m → 100m   64Mi → 128Mi   0, -128Mi   Recommend   7d, too short',
    '',
    'In total, resizing frees 0 of cpu (0% of the cluster) and takes 128Mi of memory (1% of the cluster).',
    'No change is recommended for the cpu requests of job/small, because its horizontal autoscaling is based on them.',
    '',
  ]);
  expect((await line.gantry('describe job small')).out).toMatch(/Not resized: +cpu: /);
});
