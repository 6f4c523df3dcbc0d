// @module-tag ci
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Ingress, Job, Lease, PersistentVolume, Secret } from '../../api/kinds/resources.ts';
import { affinityTo } from '../../api/kinds/storage/volume-names.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
beforeEach(async () => {
  await line.gantry('delete jobs,configmaps,secrets --all --wait=false');
});

const key = { namespace: 'default', name: 'web' };
const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web, labels: {tier: front}}
spec: {type: Service, replicas: 2, template: {spec: {containers: [{name: main, command: [sleep, "1"]}]}}}
`;

/** Updates the job's status several times. History must not list status updates as changes. */
async function reportStatus(): Promise<void> {
  for (const replicas of [1, 2, 3, 4, 5]) {
    const patch = { type: 'merge', body: { status: { replicas } } } as const;
    await line.cluster.client.patch(Job, key, patch, { subresource: 'status' });
  }
}

const changesOf = async (name: string): Promise<string[]> => {
  const { out } = await line.gantry(`history ${name}`);
  const column = out.indexOf('CHANGE');
  const rows = out.trimEnd().split('\n').slice(1);
  return rows.map((row) => row.slice(column));
};

test('history lists each spec change with its author, newest first', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  await reportStatus();
  await line.gantry('scale job/web --replicas 5');
  await reportStatus();
  expect(await changesOf('job/web')).toEqual(['spec.replicas: 2 → 5', 'created']);
  expect((await line.gantry('history job/web')).out).toMatch(
    /\n\d+ +v2 +\d+s +gantry-admin, gantry +spec\.replicas/,
  );
  const config = { metadata: { namespace: 'default', name: 'a' }, data: { one: '1' } };
  await line.cluster.client.create(ConfigMap, config);
  await line.gantry(['patch', 'cm', 'a', '-p', '{"data":{"one":"2","two":"2"}}']);
  expect(await changesOf('cm/a')).toEqual(['data.one: 1 → 2, data.two: none → 2', 'created']);
});

test('history shortens a change to one line, and shows only the sizes of Secret values', async () => {
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'long' };
  const text = `${'first line\n'.repeat(10)}end`;
  await client.create(ConfigMap, { metadata, data: { text } });
  await client.patch(ConfigMap, metadata, { type: 'merge', body: { data: { text: `${text} of it\n` } } });
  expect(await changesOf('cm/long')).toEqual(['data.text: … line\\nend → … line\\nend of it\\n', 'created']);
  await client.create(Secret, { metadata, stringData: { password: 'hunter2' } });
  const body = { stringData: { password: 'hunter3!', user: 'ann' } };
  await client.patch(Secret, metadata, { type: 'merge', body });
  expect(await changesOf('secret/long')).toEqual([
    'data.password: 7 bytes → 8 bytes, data.user: none → 3 bytes',
    'created',
  ]);
  expect((await line.gantry('undo secret/long')).out).toBe(
    'secret/long reverted: data.password: 8 bytes → 7 bytes, data.user: 3 bytes → none\n',
  );
});

test('undo reports when the object already matches the requested version', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  expect((await line.gantry('undo job/web --to v1')).out).toBe(
    'job/web already matches the version to restore; nothing was changed\n',
  );
});

test('undo reverts the last change, and a second undo reverts the first undo', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  await line.gantry('scale job/web --replicas 5');
  await reportStatus();
  expect((await line.gantry('undo job/web')).out).toBe('job/web reverted: spec.replicas: 5 → 2\n');
  const { spec, status, metadata } = await line.cluster.client.get(Job, key);
  expect({ replicas: spec.replicas, status, labels: metadata.labels }).toMatchObject({
    replicas: 2,
    status: { replicas: 5 },
    labels: { tier: 'front' },
  });
  await line.gantry('undo job/web');
  expect((await line.cluster.client.get(Job, key)).spec.replicas).toBe(5);
  expect((await line.gantry(`undo job/web --to-revision ${metadata.resourceVersion}`)).code).toBe(0);
  expect((await line.cluster.client.get(Job, key)).spec.replicas).toBe(2);
});

test('history attributes a change by a controller to the cluster', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  const controllers = line.cluster.clientAs({
    name: 'system:gantry-controllers',
    groups: ['system:gantry', 'system:authenticated'],
  });
  const job = await controllers.get(Job, key);
  await controllers.update(Job, { ...job, spec: { ...job.spec, replicas: 1 } });
  expect((await line.gantry('history job/web')).out).toMatch(
    /\n\d+ +v2 +\d+s +the cluster +spec\.replicas: 2 → 1/,
  );
});

test('undo keeps what the controllers report about an Ingress now', async () => {
  const { client } = line.cluster;
  const backend = (name: string) => ({ defaultBackend: { service: { name, port: { number: 80 } } } });
  const patch = (body: Record<string, unknown>) => client.patch(Ingress, key, { type: 'merge', body });
  const annotations = { team: 'shop', 'gantry.dev/ready-backends': '1/1' };
  await client.create(Ingress, { metadata: { ...key, annotations }, spec: backend('web') });
  await patch({ spec: backend('website') });
  const reported = {
    'gantry.dev/ready-backends': '0/1',
    'gantry.dev/problems': 'NoEndpoints: none is ready',
  };
  await patch({ metadata: { annotations: reported } });
  expect((await line.gantry('undo ingress/web --to-revision v1')).out).toMatch(
    /reverted: spec.defaultBackend.service.name: website → web\n$/,
  );
  expect((await client.get(Ingress, key)).metadata.annotations).toMatchObject({ team: 'shop', ...reported });
});

test('undo recreates a deleted object', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  await reportStatus();
  await line.gantry('delete job/web --cascade=background');
  expect((await changesOf('job/web'))[0]).toBe('deleted');
  expect((await line.gantry('undo job/web')).out).toMatch(/^job\/web recreated from revision \d+\n$/);
  expect(await line.cluster.client.get(Job, key)).toMatchObject({
    metadata: { labels: { tier: 'front' } },
    spec: { replicas: 2 },
  });
});

test('undo refuses to revert a creation, and get --at reads past objects', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  const { metadata } = await line.cluster.client.get(Job, key);
  expect((await line.gantry('undo job/web')).err).toContain("use 'gantry delete' to undo that");
  await line.gantry('delete job/web --cascade=background');
  const past = `--at ${metadata.resourceVersion}`;
  expect((await line.gantry(`get jobs ${past}`)).out).toContain('\nweb ');
  expect((await line.gantry(`get job/web -o name ${past}`)).out).toBe('job.gantry.dev/web\n');
  expect((await line.gantry(`get jobs -o name ${past}`)).out).toBe('job.gantry.dev/web\n');
  expect((await line.gantry(`get jobs -w ${past}`)).code).toBe(2);
});

test('history and undo use recorded versions and rollout outcomes after compaction', async () => {
  const { store, client } = line.cluster;
  const metadata = { namespace: 'default', name: 'kept' };
  const kept = manifest.replace('name: web', 'name: kept');
  await line.gantry('apply -f -', { stdin: kept });
  const conditions = [{ type: 'Ready', status: 'False', reason: 'Updating', message: 'starting' }];
  await client.patch(
    Job,
    metadata,
    { type: 'merge', body: { status: { conditions } } },
    { subresource: 'status' },
  );
  await line.gantry('scale job/kept --replicas 5');
  await line.gantry('delete job/kept --cascade=background');
  await store.compact((await store.status()).revision);
  expect(await changesOf('job/kept')).toEqual([
    'deleted',
    'spec.replicas: 2 → 5, which was not ready when the next change was made',
    'created, which was not ready when the next change was made',
  ]);
  expect((await line.gantry('undo job/kept --to v1')).code).toBe(0);
  expect((await client.get(Job, metadata)).spec.replicas).toBe(2);
  expect((await line.gantry('undo job/kept --to v9')).err).toBe(
    'error: version v9 of job/kept was not found in its history\n',
  );
  expect((await line.gantry('undo job/kept --to yesterday')).code).toBe(2);
});

test('kinds without recorded versions lose their history at compaction', async () => {
  const lease = { metadata: { namespace: 'default', name: 'short' }, spec: { holderIdentity: 'one' } };
  await line.cluster.client.create(Lease, lease);
  await line.gantry(['patch', 'lease', 'short', '-p', '{"spec":{"holderIdentity":"other"}}']);
  const { store } = line.cluster;
  await store.compact((await store.status()).revision);
  expect(await changesOf('lease/short')).toEqual(['no older history is retained']);
  expect(await line.gantry('undo lease/short')).toEqual({
    code: 1,
    out: '',
    err: 'error: no earlier version of lease.coordination.k8s.io/short is recorded\n',
  });
  expect((await line.gantry('undo job/never-was')).code).toBe(1);
});

test.each(['history', 'undo', 'tree', 'trigger'])(
  '%s requires a name as well as a resource type',
  async (command) => {
    expect(await line.gantry(`${command} jobs`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('specify the names of one or more jobs'),
    });
  },
);

test('history omits label and annotation edits that other clients made after a change', async () => {
  await line.gantry('apply -f -', { stdin: manifest });
  await line.cluster.clock.advance(2000);
  await line.gantry('apply -f -', { stdin: manifest.replace('replicas: 2', 'replicas: 3') });
  await reportStatus();
  const body = { metadata: { annotations: { note: 'looks good' } } };
  await line.cluster.client.patch(Job, key, { type: 'merge', body }, { fieldManager: 'ann' });
  expect((await line.gantry('history job/web')).out).toMatch(
    /\n\d+ +v2 +\d+s +gantry-admin, apply +spec\.replicas: 2 → 3\n/,
  );
});

test('history shows a pending deletion, and undo refuses until it finishes', async () => {
  const metadata = { namespace: 'default', name: 'held', finalizers: ['example.com/hold'] };
  await line.cluster.client.create(ConfigMap, { metadata });
  await line.gantry('delete cm/held --wait=false');
  expect(await changesOf('cm/held')).toEqual(['deletion started', 'created']);
  expect(await line.gantry('undo cm/held')).toMatchObject({
    code: 1,
    err: 'error: configmap/held is being deleted; wait for the deletion to finish, then run undo again\n',
  });
  await line.cluster.client.patch(ConfigMap, metadata, {
    type: 'merge',
    body: { metadata: { finalizers: null } },
  });
  expect((await line.gantry('undo cm/held')).out).toContain('recreated from revision');
});

test('history shows the ConfigMap versions that a job follows, and undo restores them', async () => {
  const { client } = line.cluster;
  const conf = { namespace: 'default', name: 'conf' };
  const first = await client.create(ConfigMap, { metadata: conf, data: { level: 'info' } });
  // The annotation that the job controller would write.
  const annotated = (revision = '', time = '') => ({
    metadata: { annotations: { 'gantry.dev/settings': `configmap/conf@${revision}@${time}` } },
  });
  const container = { name: 'main', command: ['ls'], envFrom: [{ configMapRef: { name: 'conf' } }] };
  const before = annotated(first.metadata.resourceVersion, '2030-01-01T10:00:00Z');
  const template = { ...before, spec: { containers: [container] } };
  const update = { follow: 'settings' as const };
  for (const name of ['web', 'api'])
    await client.create(Job, { metadata: { ...key, name }, spec: { type: 'Service', update, template } });
  const next = await client.patch(ConfigMap, conf, { type: 'merge', body: { data: { level: 'debug' } } });
  const after = annotated(next.metadata.resourceVersion, '2030-01-02T10:00:00Z');
  await client.patch(Job, key, { type: 'merge', body: { spec: { template: after } } });
  const [change] = await changesOf('job/web');
  expect(change).toMatch(/^settings.configmap\/conf: of 2030-01-01 \d\d:00:00 → of 2030-01-02 \d\d:00:00$/);
  const undone = await line.gantry('undo job/web');
  expect(undone).toMatchObject({ code: 0, err: '' });
  expect(undone.out).toMatch(
    /, with configmap\/conf as of 2030-01-01 \d\d:00:00 \(also used by job\/api\)\n$/,
  );
  expect((await client.get(ConfigMap, conf)).data).toEqual({ level: 'info' });
  expect((await client.get(Job, key)).spec.template.metadata).toEqual(before.metadata);
});

test('undo to a version written by a user restores the ConfigMap that the version ran with', async () => {
  const { client } = line.cluster;
  const [job, conf] = [
    { namespace: 'default', name: 'shop' },
    { namespace: 'default', name: 'shop-conf' },
  ];
  const first = await client.create(ConfigMap, { metadata: conf, data: { level: 'info' } });
  const container = { name: 'main', command: ['ls'], envFrom: [{ configMapRef: { name: conf.name } }] };
  const template = { spec: { containers: [container] } };
  await client.create(Job, {
    metadata: job,
    spec: { type: 'Service', update: { follow: 'settings' }, template },
  });
  // Annotates the template as the job controller would.
  const follow = ({ metadata }: ConfigMap) => {
    const annotations = {
      'gantry.dev/settings': `configmap/shop-conf@${metadata.resourceVersion}@2030-01-01T10:00:00Z`,
    };
    return client.patch(Job, job, {
      type: 'merge',
      body: { spec: { template: { metadata: { annotations } } } },
    });
  };
  const ran = await follow(first);
  await follow(await client.patch(ConfigMap, conf, { type: 'merge', body: { data: { level: 'debug' } } }));
  expect((await line.gantry('undo job/shop --to v1')).out).toContain('with configmap/shop-conf as of');
  expect((await client.get(ConfigMap, conf)).data).toEqual({ level: 'info' });
  expect((await client.get(Job, job)).spec).toEqual(ran.spec);
});

test('a version replaced before its rollout has an outcome does not inherit the previous stall', async () => {
  const { client } = line.cluster;
  const job = { namespace: 'default', name: 'judged' };
  const template = { spec: { containers: [{ name: 'main', command: ['ls'] }] } };
  await client.create(Job, { metadata: job, spec: { type: 'Service', template } });
  const stalled = {
    type: 'Stalled',
    status: 'True',
    reason: 'Late',
    lastTransitionTime: '2030-01-01T10:00:00Z',
  };
  const status = { observedGeneration: 1, conditions: [stalled] };
  await client.patch(Job, job, { type: 'merge', body: { status } }, { subresource: 'status' });
  for (const replicas of [2, 3])
    await client.patch(Job, job, { type: 'merge', body: { spec: { replicas } } });
  expect(await changesOf('job/judged')).toEqual([
    'spec.replicas: 2 → 3',
    'spec.replicas: 1 → 2',
    'created, which stalled',
  ]);
});

test('undo does not change a reclaim policy back to Delete', async () => {
  const { client } = line.cluster;
  const spec = {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    local: { path: '/data' },
    nodeAffinity: affinityTo('n9'),
    persistentVolumeReclaimPolicy: 'Delete',
  };
  await client.create(PersistentVolume, { metadata: { name: 'rows' }, spec } as never);
  const body = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
  await client.patch(PersistentVolume, { name: 'rows' }, { type: 'merge', body });
  expect(await line.gantry('undo pv/rows')).toMatchObject({
    code: 1,
    err: expect.stringContaining('reclaim policy'),
  });
  expect((await client.get(PersistentVolume, { name: 'rows' })).spec).toMatchObject(body.spec);
});
