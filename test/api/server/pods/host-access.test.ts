/**
 * Validation and admission of hostPID, hostIPC, sysctls and mount modes, and stored objects that have them.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { names } from '../../../../api/kinds/names.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { eventually } from '../../../kit/eventually.ts';
import { TestServer } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const enforce = 'pod-security.kubernetes.io/enforce';
const pods = (namespace: string): string => `/api/v1/namespaces/${namespace}/pods`;
const gantry = (namespace: string, plural: string): string =>
  `/apis/gantry.dev/v1/namespaces/${namespace}/${plural}`;
const container = { name: 'main', image: 'busybox' };
const metadata = { generateName: 'p-' };
const specOf = (more: object) => ({ containers: [container], ...more });
const sysctls = (...all: string[]) => ({
  securityContext: { sysctls: all.map((name) => ({ name, value: '1' })) },
});
const mounting = (mount: object, more: object = {}) => ({
  volumes: [{ name: 'v', emptyDir: {} }],
  containers: [{ ...container, ...more, volumeMounts: [{ name: 'v', mountPath: '/v', ...mount }] }],
});
const mountPath = 'spec.containers[0].volumeMounts[0]';
const sysctlPath = 'spec.securityContext.sysctls[0].name';
const bidirectional = { mountPropagation: 'Bidirectional' };

describe('a Pod', () => {
  it.each<[object, string]>([
    [{ hostPID: true, shareProcessNamespace: true }, 'spec.shareProcessNamespace'],
    [{ hostIPC: true, hostUsers: false }, 'spec.hostIPC'],
    [sysctls(''), sysctlPath],
    [sysctls('net/../kernel/core_pattern'), sysctlPath],
    [sysctls('a.b', 'a.b'), 'spec.securityContext.sysctls[1].name'],
    [{ ...sysctls('net/ipv4/tcp_rmem'), hostNetwork: true }, sysctlPath],
    [{ ...sysctls('kernel.shm_rmid_forced'), hostIPC: true }, sysctlPath],
    [mounting({ mountPropagation: 'Both' }), `${mountPath}.mountPropagation`],
    [mounting(bidirectional), `${mountPath}.mountPropagation`],
    [mounting({ readOnly: true, recursiveReadOnly: 'Yes' }), `${mountPath}.recursiveReadOnly`],
    [mounting({ recursiveReadOnly: 'Enabled' }), `${mountPath}.recursiveReadOnly`],
    [
      mounting({ readOnly: true, recursiveReadOnly: 'IfPossible', mountPropagation: 'HostToContainer' }),
      `${mountPath}.recursiveReadOnly`,
    ],
  ])('with %j is invalid', async (spec, field) => {
    const { status, body } = await server.post(pods('kube-system'), { metadata, spec: specOf(spec) });
    expect({ status, causes: body.details?.causes }).toMatchObject({ status: 422, causes: [{ field }] });
  });

  it.each<[string, object]>([
    ['default', sysctls('net.ipv4.tcp_keepalive_time', 'net/ipv4/tcp_rmem')],
    ['default', mounting({ mountPropagation: 'HostToContainer' })],
    ['default', mounting({ readOnly: true, recursiveReadOnly: 'Enabled' })],
    ['kube-system', { hostPID: true, hostIPC: true, ...sysctls('net.core.somaxconn') }],
    ['kube-system', mounting(bidirectional, { securityContext: { privileged: true } })],
    [
      'kube-system',
      { ...mounting({ mountPath: '/sys' }), volumes: [{ name: 'v', hostPath: { path: '/sys' } }] },
    ],
  ])('in %s passes %j to its task without a warning', async (namespace, spec) => {
    const { status, headers, body } = await server.post(pods(namespace), { metadata, spec: specOf(spec) });
    expect({ status, warning: headers['warning'] }).toEqual({ status: 201, warning: undefined });
    const url = `${gantry(namespace, 'tasks')}/${body.metadata.name}`;
    await server.mergePatch(`${pods(namespace)}/${body.metadata.name}`, { metadata: { labels: { a: 'b' } } });
    expect((await server.get(url)).body).toMatchObject({ metadata: { labels: { a: 'b' } }, spec });
  });

  it('accepts no unprivileged ephemeral container with a Bidirectional mount', async () => {
    await server.post(pods('default'), { metadata: { name: 'debugged' }, spec: mounting({}) });
    const { containers: ephemeralContainers } = mounting(bidirectional, { name: 'debug' });
    const url = `${pods('default')}/debugged/ephemeralcontainers`;
    const { body } = await server.mergePatch(url, { spec: { ephemeralContainers } });
    expect(body.message).toContain('available only to privileged containers');
  });
});

describe('the baseline level', () => {
  it.each<[object, string]>([
    [{ hostPID: true }, 'spec.hostPID: must not be true'],
    [{ hostIPC: true }, 'spec.hostIPC: must not be true'],
    [sysctls('net.core.somaxconn'), 'net.core.somaxconn is not a safe sysctl'],
  ])('refuses %j in Pods, Tasks and Jobs, and warns of it in workloads', async (more, problem) => {
    const spec = specOf(more);
    for (const [url, object] of [
      [pods('default'), { metadata, spec }],
      [gantry('default', 'tasks'), { metadata, spec }],
      [gantry('default', 'jobs'), { metadata, spec: { template: { spec } } }],
    ] as const) {
      const { status, body } = await server.post(url, object);
      expect({ status, message: body.message }).toEqual({
        status: 403,
        message: expect.stringContaining(problem),
      });
    }
    const labels = { a: 'b' };
    const { headers } = await server.post('/apis/apps/v1/namespaces/default/daemonsets', {
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    expect(String(headers['warning'])).toContain(problem);
  });

  it('applies to kube-system once it is labelled', async () => {
    const label = (level: string | null) =>
      server.mergePatch('/api/v1/namespaces/kube-system', { metadata: { labels: { [enforce]: level } } });
    const create = () => server.post(pods('kube-system'), { metadata, spec: specOf({ hostPID: true }) });
    expect((await create()).status).toBe(201);
    expect(String((await label('baseline')).headers['warning'])).toContain('existing tasks violate');
    expect((await create()).status).toBe(403);
    await label(null);
  });
});

describe('an object from a version that ignored these fields', () => {
  /** Changes a stored object without validation or admission. */
  async function rewrite(
    key: string,
    url: string,
    change: (object: ReturnType<typeof JSON.parse>) => void,
  ): Promise<void> {
    const { kv } = await server.store.get(key);
    const object = JSON.parse(String(kv?.value));
    change(object);
    object.metadata.labels = { old: 'true' };
    await server.store.transact({
      compares: [],
      operations: [{ type: 'put', key, value: Buffer.from(JSON.stringify(object)) }],
    });
    await eventually('the server sees it', async () => (await server.get(url)).body.metadata.labels?.old);
  }

  it('stays writable as a Pod, and its task never gains them', async () => {
    const [url, taskUrl] = [`${pods('default')}/old`, `${gantry('default', 'tasks')}/old`];
    await server.post(pods('default'), {
      metadata: { name: 'old' },
      spec: { ...mounting({}), hostNetwork: true },
    });
    const ignored = {
      hostPID: false,
      ...sysctls('net.core.somaxconn'),
      containers: { main: { volumeMounts: { v: bidirectional } } },
    };
    await rewrite(storeKey(names.Task, 'default/old'), url, (task) => {
      task.metadata.annotations = { 'gantry.dev/pod': JSON.stringify(ignored) };
    });
    const { body: before } = await server.get(taskUrl);
    const { body: pod } = await server.get(url);
    pod.spec.containers[0].image = 'busybox:2';
    const debug = { spec: { ephemeralContainers: [{ name: 'debug', image: 'busybox' }] } };
    for (const { status, body } of [
      await server.put(url, pod),
      await server.mergePatch(`${url}/status`, { status: { message: 'hello' } }),
      await server.mergePatch(`${url}/ephemeralcontainers`, debug),
      await server.mergePatch(taskUrl, { metadata: { labels: { a: 'b' } } }),
    ])
      expect(status, body.message).toBe(200);
    const { ephemeralContainers: _added, ...spec } = (await server.get(taskUrl)).body.spec;
    expect(spec).toEqual({
      ...before.spec,
      containers: [{ ...before.spec.containers[0], image: 'busybox:2' }],
    });
    const { spec: shown } = (await server.get(url)).body;
    expect(shown).toMatchObject(sysctls('net.core.somaxconn'));
    expect(shown.containers[0].volumeMounts[0]).toMatchObject(bidirectional);
  });

  const labels = { a: 'b' };
  const template = (restartPolicy: string) => ({
    metadata: { labels },
    spec: { ...mounting({}), restartPolicy },
  });
  const service = { selector: { matchLabels: labels }, template: template('Always') };
  const batch = { template: template('Never') };
  it.each([
    [names.Deployment, service, { replicas: 2 }],
    [names.StatefulSet, service, { replicas: 2 }],
    [names.BatchJob, batch, { suspend: true }],
    [names.BatchCronJob, { schedule: '@daily', jobTemplate: { spec: batch } }, { suspend: true }],
  ])('stays writable as a workload: $kind', async (kind, spec, change) => {
    const collection = `/apis/${kind.group}/v1/namespaces/default/${kind.plural}`;
    await server.post(collection, { metadata: { name: 'old' }, spec });
    await rewrite(storeKey(kind, 'default/old'), `${collection}/old`, ({ spec: stored }) => {
      const { containers } = (stored.jobTemplate?.spec ?? stored).template.spec;
      Object.assign(containers[0].volumeMounts[0], bidirectional);
    });
    const { status, body } = await server.mergePatch(`${collection}/old`, { spec: change });
    expect(status, body.message).toBe(200);
  });
});
