/** Tests the share of requests that canaries get during each stage of a rollout. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { promotedTemplateAnnotation } from '../../../../api/kinds/jobs/job-labels.ts';
import { EndpointSlice, Job, Service, Task } from '../../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../../api/kinds/services/service-labels.ts';
import { trafficShareOf, withTraffic } from '../../../../api/kinds/services/traffic-share.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const key = { namespace: 'default', name: 'web' };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
  plane.startControllers();
});
afterEach(() => plane.stop());

const templateOf = (version: string) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'main', command: [version] }] },
});
const sharesAre = (expected: Record<string, number | undefined>): Promise<void> =>
  vi.waitFor(async () => {
    const { items } = await plane.client.list(EndpointSlice, { labelSelector: `${serviceNameLabel}=web` });
    const shares = items.flatMap(({ endpoints }) =>
      endpoints.map((endpoint) => [endpoint.targetRef?.name, trafficShareOf(endpoint)?.percent]),
    );
    expect(Object.fromEntries(shares)).toStrictEqual(expected);
  }, patience);
async function run(...names: string[]): Promise<void> {
  await plane.report(names, 'Running');
  const body = { status: { hostIP: '10.0.0.1' } };
  for (const name of names)
    await plane.client.patch(Task, { ...key, name }, { type: 'merge', body }, { subresource: 'status' });
}
const change = (spec: object): Promise<Job> =>
  plane.client.patch(Job, key, { type: 'merge', body: { spec } });
const settles = (reason: string): Promise<void> =>
  vi.waitFor(async () => {
    const { metadata, status } = await plane.client.get(Job, key);
    expect(status.observedGeneration).toBe(metadata.generation);
    expect(status.conditions?.find(({ type }) => type === 'Progressing')?.reason).toBe(reason);
  }, patience);
/** Waits until the task is marked for deletion. A node agent would not stop it any earlier. */
const untilTerminating = (name: string): Promise<void> =>
  vi.waitFor(async () => {
    const { metadata } = await plane.client.get(Task, { namespace: 'default', name });
    expect(metadata.deletionTimestamp).toBeDefined();
  }, patience);
const has = (...names: string[]): Promise<void> =>
  vi.waitFor(async () => expect(await plane.taskNames()).toEqual(names), patience);

test('the endpoints of canaries have their share until the promotion, and also after a rollback', async () => {
  const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  await plane.client.create(Service, { metadata: key, spec });
  await plane.client.create(Job, {
    metadata: key,
    spec: {
      type: 'Service',
      replicas: 2,
      template: templateOf('v1'),
      update: { canary: 1, canaryTraffic: '5%' },
    },
  });
  await has('web-0-0', 'web-1-0');
  await run('web-0-0', 'web-1-0');
  await settles('NewTasksAvailable');
  await sharesAre({ 'web-0-0': undefined, 'web-1-0': undefined });

  await change({ template: templateOf('v2') });
  await untilTerminating('web-0-0');
  await plane.end('web-0-0');
  await has('web-0-1', 'web-1-0');
  await run('web-0-1');
  await settles('CanariesReady');
  await sharesAre({ 'web-0-1': 5, 'web-1-0': undefined });

  await change({ template: templateOf('v1') });
  await untilTerminating('web-0-1');
  await has('web-0-1', 'web-0-2', 'web-1-0');
  await run('web-0-2');
  await sharesAre({ 'web-0-1': 5, 'web-0-2': undefined, 'web-1-0': undefined });
  await plane.end('web-0-1');
  await settles('NewTasksAvailable');

  await change({ template: templateOf('v3') });
  await untilTerminating('web-0-2');
  await plane.end('web-0-2');
  await has('web-0-3', 'web-1-0');
  await run('web-0-3');
  await sharesAre({ 'web-0-3': 5, 'web-1-0': undefined });
  const { status } = await plane.client.get(Job, key);
  const annotations = { [promotedTemplateAnnotation]: status.templateHash };
  await plane.client.patch(Job, key, { type: 'merge', body: { metadata: { annotations } } });
  await sharesAre({ 'web-0-3': undefined, 'web-1-0': undefined });
});

test('a Service or named port that only the canary serves gets traffic', async () => {
  const [selector, common, added] = [
    { app: 'web' },
    { name: 'http', port: 80 },
    { name: 'rpc', port: 81, targetPort: 'rpc' },
  ];
  const services = {
    web: { selector, ports: [common] },
    preview: { selector: { track: 'next' }, ports: [common] },
    renamed: { selector, ports: [added] },
    mixed: { selector, ports: [common, added] },
    local: { selector, ports: [common, added], internalTrafficPolicy: 'Local' as const },
  };
  for (const [name, spec] of Object.entries(services))
    await plane.client.create(Service, { metadata: { ...key, name }, spec });
  const update = { canary: 1, canaryTraffic: '5%' };
  await plane.client.create(Job, {
    metadata: key,
    spec: { type: 'Service', replicas: 2, template: templateOf('v1'), update },
  });
  await has('web-0-0', 'web-1-0');
  await run('web-0-0', 'web-1-0');
  await settles('NewTasksAvailable');
  const containers = [{ name: 'main', command: ['v2'], ports: [{ name: 'rpc', containerPort: 8081 }] }];
  await change({ template: { metadata: { labels: { track: 'next' } }, spec: { containers } } });
  await untilTerminating('web-0-0');
  await plane.end('web-0-0');
  await has('web-0-1', 'web-1-0');
  await run('web-0-1');
  const servesAloneIn = (...expected: string[]): Promise<void> =>
    vi.waitFor(async () => {
      const { items } = await plane.client.list(EndpointSlice, { labelSelector: serviceNameLabel });
      const canaries = items.flatMap(({ metadata, endpoints }) =>
        endpoints
          .filter(({ targetRef }) => targetRef?.name === 'web-0-1')
          .map((endpoint) => ({ ...endpoint, service: metadata.labels?.[serviceNameLabel] })),
      );
      expect(canaries.map((canary) => trafficShareOf(canary)?.percent)).toEqual([5, 5, 5, 5, 5]);
      const served = canaries.flatMap((canary) => withTraffic([canary]));
      expect(served.map(({ service }) => service).sort()).toEqual(expected);
    }, patience);
  await servesAloneIn('mixed', 'preview', 'renamed');

  const body = { status: { conditions: [{ type: 'Ready', status: 'False' }] } };
  await plane.client.patch(
    Task,
    { ...key, name: 'web-1-0' },
    { type: 'merge', body },
    { subresource: 'status' },
  );
  await servesAloneIn('preview', 'renamed');
});

test('canaryTraffic without canary is rejected', async () => {
  const update = { canaryTraffic: '5%' };
  const job = { metadata: key, spec: { type: 'Service' as const, template: templateOf('v1'), update } };
  await expect(plane.client.create(Job, job)).rejects.toMatchObject({
    details: { causes: [{ field: 'spec.update.canaryTraffic' }] },
  });
});
