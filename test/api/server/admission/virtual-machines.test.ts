/** What admission does for tasks that run in virtual machines. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestServer } from '../test-server.ts';
import { bareTasks, gantryKinds, kubernetesKinds, Team } from './task-makers.ts';

const classes = '/apis/node.k8s.io/v1/runtimeclasses';
const main = { name: 'main', image: 'busybox', resources: { limits: { cpu: '500m', memory: '64Mi' } } };
const inMachine = { runtimeClassName: 'vm', containers: [main] };
const pod = bareTasks[1]!;

let server: TestServer;
let team: Team;
let serial = 0;
beforeAll(async () => {
  server = await TestServer.start();
  await server.post(classes, { metadata: { name: 'vm' }, handler: 'gantry-vm' });
  team = await Team.create(server, {
    name: 'team',
    labels: { 'pod-security.kubernetes.io/enforce': 'privileged' },
  });
});
afterAll(() => server.close());

test.each(bareTasks)(
  'a $kind gets the default overhead, and may be privileged in its guest',
  async (maker) => {
    const containers = [{ ...main, securityContext: { privileged: true } }];
    const { body } = await team.make(maker, { ...inMachine, containers });
    expect(body.spec.overhead).toEqual({ cpu: '100m', memory: '256Mi' });
  },
);

test('a class can raise the memory of the overhead, but not lower it', async () => {
  const create = (name: string, memory: string) =>
    server.post(classes, { metadata: { name }, handler: 'gantry-vm', overhead: { podFixed: { memory } } });
  expect((await create('large', '1Gi')).body.overhead).toEqual({ podFixed: { cpu: '100m', memory: '1Gi' } });
  expect((await create('small', '255Mi')).body.message).toContain('overhead.podFixed[memory]');
  expect((await create('wrong', 'much')).status).toBeLessThan(500);
});

test("a user's own handler named vm is an ordinary one", async () => {
  const { body } = await server.post(classes, { metadata: { name: 'own' }, handler: 'vm' });
  expect(body.overhead).toBeUndefined();
  expect((await team.make(pod, { runtimeClassName: 'own', hostPID: true })).status).toBe(201);
});

test.each<[object, string]>([
  [{ hostNetwork: true }, 'spec.hostNetwork'],
  [{ hostPID: true }, 'spec.hostPID'],
  [{ volumes: [{ name: 'm', emptyDir: { medium: 'Memory', sizeLimit: '64Mi' } }] }, 'spec.volumes'],
  [
    { containers: [{ ...main, resources: { limits: { 'nvidia.com/gpu': '1' } } }] },
    'containers[0].resources',
  ],
  [{ volumes: [{ name: 'node', hostPath: { path: '/srv' } }] }, 'spec.volumes[0].hostPath'],
  [
    { containers: [{ ...main, livenessProbe: { tcpSocket: { host: 'localhost', port: 1 } } }] },
    'livenessProbe',
  ],
])('a Pod with %j is refused', async (spec, field) => {
  const { body } = await team.make(pod, { ...inMachine, ...spec });
  expect(body.message).toContain(`${field}: Forbidden: not supported in a virtual machine`);
});

test('a container without a memory limit gets a warning that names its size', async () => {
  const { headers } = await team.make(pod, {
    ...inMachine,
    containers: [main, { name: 'b', image: 'busybox' }],
  });
  expect(String(headers['warning'])).toMatch(/here 1088Mi.*set a memory limit on b/);
});

test.each(bareTasks)("a $kind is resized only within its machine's size", async (maker) => {
  const { url } = await team.make(maker, inMachine);
  const resize = (limits: object) => {
    const resources = { limits: { ...main.resources.limits, ...limits } };
    const requests = { cpu: resources.limits.cpu, memory: resources.limits.memory };
    return server.mergePatch(`${url}/resize`, {
      spec: { containers: [{ ...main, resources: { ...resources, requests } }] },
    });
  };
  for (const limits of [{ cpu: '1001m' }, { memory: '65Mi' }, { memory: '63Mi' }])
    expect((await resize(limits)).body.message).toContain('cannot change its memory or its number of CPUs');
  expect((await resize({ cpu: '1' })).status).toBe(200);
});

test.each([...bareTasks, ...gantryKinds, ...kubernetesKinds])(
  "a $kind is sized with a LimitRange's defaults",
  async (maker) => {
    const limited = await Team.create(server, { name: `limited-${serial++}`, labels: {} });
    await server.post(`/api/v1/namespaces/${limited.name}/limitranges`, {
      metadata: { name: 'large' },
      spec: { limits: [{ type: 'Container', default: { memory: '4Gi' } }] },
    });
    const volumes = [{ name: 'm', emptyDir: { medium: 'Memory', sizeLimit: '3Gi' } }];
    const containers = [{ name: 'main', image: 'busybox' }];
    const { status, headers } = await limited.make(maker, { runtimeClassName: 'vm', containers, volumes });
    expect([status, String(headers['warning'])]).toEqual([201, expect.stringContaining('so that has 1Gi')]);
    expect(String(headers['warning'])).not.toContain('set a memory limit');
  },
);
