/**
 * Task-level resources in every kind that creates tasks, in bindings and quotas, and in Pods that an earlier version
 * stored. test/api/differential compares the defaults and messages of Pods with those of kube-apiserver.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { names, podAnnotation } from '../../../../api/kinds/names.ts';
import { featureAnnotations } from '../../../../api/kinds/nodes/agent-features.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { eventually } from '../../../kit/eventually.ts';
import { addNode, admin, TestServer } from '../test-server.ts';
import { bareTasks, gantryKinds, kubernetesKinds, pathOf, Team } from './task-makers.ts';

const [task, pod] = [bareTasks[0]!, bareTasks[1]!];
const sized = (resources: object) => [{ name: 'main', image: 'busybox', resources }];
const shared = { resources: { limits: { memory: '600Mi' } } };

let server: TestServer;
let serial = 0;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const newTeam = () => Team.create(server, { name: `team-${serial++}` });
const bind = (url: string, name: string) => server.post(`${url}/binding`, { target: { name } });
const asTask = (url: string): string =>
  url.replace('/api/v1', '/apis/gantry.dev/v1').replace('/pods/', '/tasks/');

test.each([...bareTasks, ...gantryKinds, ...kubernetesKinds])(
  'a $kind accepts them without a warning, unless a container does not fit',
  async (maker) => {
    const team = await newTeam();
    const { status, headers } = await team.make(maker, shared);
    expect([status, String(headers['warning'])]).toEqual([201, expect.not.stringContaining('resources')]);
    const { body } = await team.make(maker, { ...shared, containers: sized({ limits: { memory: '1Gi' } }) });
    expect(body.message).toContain(
      `${maker.field}.resources.containers[0][memory].limits: Invalid value: "1Gi": must be less than or equal to pod limits of 600Mi`,
    );
  },
);

test("a template is checked with its tasks' default request, which it does not store", async () => {
  const team = await newTeam();
  const [job, deployment] = [gantryKinds[0]!, kubernetesKinds[0]!];
  expect((await team.make(job, shared)).body.spec.template.spec.resources).toEqual(shared.resources);
  const tooLarge = { ...shared, containers: sized({ requests: { memory: '1Gi' } }) };
  const problem = 'must be less than or equal to memory limit of 600Mi';
  expect((await team.make(job, tooLarge)).body.message).toContain(problem);
  expect(String((await team.make(deployment, tooLarge)).headers['warning'])).toContain(problem);
});

test.each(bareTasks)('empty resources of a $kind leave its QoS class to the containers', async (maker) => {
  const containers = sized({ limits: { cpu: '1', memory: '1Gi' } });
  const { body } = await (await newTeam()).make(maker, { resources: {}, containers });
  expect([body.spec.resources, body.status.qosClass]).toEqual([{}, 'Guaranteed']);
});

test.each(bareTasks)('they count against the node of a $kind, and cannot change', async (maker) => {
  const [team, node] = [await newTeam(), `node-${serial}`];
  await addNode(server, node, { cpu: '1', memory: '1Gi', pods: '9' });
  const [first, second] = [await team.make(maker, shared), await team.make(maker, shared)];
  expect((await bind(first.url, node)).status).toBe(201);
  expect((await bind(second.url, node)).body.message).toMatch(/does not fit.*memory/);
  expect((await team.make(task, { ...shared, nodeName: node }, admin)).body.message).toContain('memory');
  for (const resources of [null, { limits: { memory: '1Gi' } }])
    for (const url of [first.url, `${first.url}/resize`])
      expect((await server.mergePatch(url, { spec: { resources } })).status).toBe(422);
});

test('a resize that tries to add them gets a warning', async () => {
  const { url } = await (await newTeam()).make(pod, {});
  const { body, headers } = await server.mergePatch(`${url}/resize`, { spec: shared });
  expect(body.spec.resources).toBeUndefined();
  expect(String(headers['warning'])).toContain('spec.resources: has no effect');
});

test('they count against a quota, instead of the containers', async () => {
  const team = await newTeam();
  const quota = { metadata: { name: 'q' }, spec: { hard: { 'limits.memory': '1Gi' } } };
  await server.post(`/api/v1/namespaces/${team.name}/resourcequotas`, quota);
  expect((await team.make(task, shared)).status).toBe(201);
  expect((await team.make(task, shared)).body.message).toContain('used: limits.memory=600Mi');
});

test('a task that has them is bound only to an agent that enforces them, also after a downgrade', async () => {
  const [team, url] = [await newTeam(), '/api/v1/nodes/aging'];
  await addNode(server, 'aging', { cpu: '1', memory: '8Gi', pods: '9' });
  const runs = (kubeletVersion: string) =>
    server.mergePatch(`${url}/status`, { status: { nodeInfo: { kubeletVersion } } });
  const answer = async (spec: object) => (await bind((await team.make(pod, spec)).url, 'aging')).body;
  const [older, newer] = ['v1.34.0-gantry.0.2.0', 'v1.34.0-gantry.0.3.0'];
  const refused = { message: expect.stringContaining('too old to enforce spec.resources') };
  await runs(older);
  expect(await answer(shared)).toMatchObject(refused);
  expect(await answer({ resources: {} })).toMatchObject({ status: 'Success' });
  await server.mergePatch(url, { metadata: { annotations: featureAnnotations(newer) } });
  await runs(newer);
  expect(await answer(shared)).toMatchObject({ status: 'Success' });
  await runs(older);
  expect(await answer(shared)).toMatchObject(refused);
});

test('a Pod that an earlier version stored stays writable, and its task never gains them', async () => {
  const team = await newTeam();
  await addNode(server, 'full', { cpu: '1', memory: '700Mi', pods: '9' });
  const { url, body } = await team.make(pod, { containers: sized({ requests: { memory: '1Mi' } }) });
  await bind(url, 'full');
  const key = storeKey(names.Task, `${team.name}/${body.metadata.name}`);
  const stored = JSON.parse(String((await server.store.get(key)).kv?.value));
  const resources = { requests: { memory: '600Mi' }, limits: { memory: '600Mi' } };
  const podOnly = JSON.parse(stored.metadata.annotations?.[podAnnotation] ?? '{}');
  stored.metadata.annotations = { [podAnnotation]: JSON.stringify({ ...podOnly, resources }) };
  stored.status.conditions.push({ type: 'PodResizeInProgress', status: 'True' });
  const value = Buffer.from(JSON.stringify(stored));
  await server.store.transact({ compares: [], operations: [{ type: 'put', key, value }] });
  const shown = await eventually('the server sees it', async () => {
    const { body: read } = await server.get(url);
    return read.spec.resources && read;
  });
  shown.spec.containers[0].image = 'busybox:2';
  const resized = { status: { conditions: [], observedGeneration: 99 } };
  for (const response of [await server.put(url, shown), await server.mergePatch(`${url}/status`, resized)])
    expect([response.status, response.body.spec?.resources]).toEqual([200, resources]);
  expect((await server.get(asTask(url))).body.spec.resources).toBeUndefined();
  expect((await bind((await team.make(pod, shared)).url, 'full')).status).toBe(201);
});

test("a new task shows no resources that only its annotation has, and keeps the annotation's other fields", async () => {
  const team = await newTeam();
  const annotations = { [podAnnotation]: JSON.stringify({ ...shared, os: { name: 'linux' } }) };
  const draft = { metadata: { name: 'new', annotations }, spec: { containers: sized({}) } };
  await server.post(pathOf(task, team.name), draft);
  const { spec } = (await server.get(`${pathOf(pod, team.name)}/new`)).body;
  expect([spec.resources, spec.os]).toEqual([undefined, { name: 'linux' }]);
});
