/** Who can create, read, change and delete the key of an encrypted volume, and which classes may ask for one. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { volumeKeyName, volumeKeyType } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { describeClaim } from '../../../../cli/describe/claim.ts';
import { encryptedClass } from '../../../kit/encrypted-class.ts';
import { addNode, nodeUser, TestServer, tasks } from '../test-server.ts';

const classes = '/apis/storage.k8s.io/v1/storageclasses';
const secrets = '/api/v1/namespaces/kube-system/secrets';
const [n1, n2] = [{ user: nodeUser('n1') }, { user: nodeUser('n2') }];

let server: TestServer;
beforeEach(async () => {
  server = await TestServer.start();
});
afterEach(() => server.close());

describe('a StorageClass', () => {
  const on = encryptedClass.parameters;

  it.each([
    [{ parameters: { 'gantry.dev/encrypted': 'yes' } }, 'Unsupported value'],
    [{ parameters: { ...on, sizeLimit: 'soft' } }, 'cannot be combined with sizeLimit: soft'],
    [{ provisioner: 'gantry.dev/shared' }, 'only the provisioner gantry.dev/local'],
    [{ provisioner: 'nfs.csi.k8s.io' }, 'only the provisioner gantry.dev/local'],
    [{ provisioner: 'kubernetes.io/no-provisioner' }, 'only the provisioner gantry.dev/local'],
  ])('with %j is refused', async (change, message) => {
    const { body } = await server.post(classes, { ...encryptedClass, ...change });
    expect(body.details.causes).toMatchObject([
      { field: 'parameters[gantry.dev/encrypted]', message: expect.stringContaining(message) },
    ]);
  });

  it("gets a warning for a CSI driver's parameter, unless it belongs to a driver", async () => {
    const lookalike = { ...encryptedClass, parameters: { encrypted: 'true' } };
    expect(`${(await server.post(classes, lookalike)).headers['warning']}`).toContain('are not encrypted');
    const ofDriver = { ...lookalike, metadata: { name: 'ebs' }, provisioner: 'ebs.csi.aws.com' };
    const { status, headers } = await server.post(classes, ofDriver);
    expect([status, headers['warning']]).toEqual([201, undefined]);
  });

  it('gets a warning for a parameter that names a key of the user', async () => {
    const parameters = { ...on, 'csi.storage.k8s.io/node-stage-secret-name': 'mine' };
    expect(`${(await server.post(classes, { ...encryptedClass, parameters })).headers['warning']}`).toContain(
      "secret-name]: has no effect with provisioner gantry.dev/local, which generates each volume's key",
    );
  });
});

it('a claim that asks for encryption with an annotation gets a warning, and is not described as encrypted', async () => {
  const claim = {
    metadata: { name: 'data', annotations: encryptedClass.parameters },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  };
  const { headers, body } = await server.post('/api/v1/namespaces/default/persistentvolumeclaims', claim, {
    headers: { 'user-agent': 'kubectl/v1.34.0' },
  });
  expect(`${headers['warning']}`).toContain('use a StorageClass with the parameter gantry.dev/encrypted');
  expect(JSON.stringify(describeClaim(body, 0))).not.toContain('Encrypted');
});

describe('the key of a volume', () => {
  let volume: string;
  let key: string;
  let draft: { metadata: { name: string }; type: string; data: Record<string, string> };
  const bind = (name: string) =>
    server.post(`${tasks}/db/binding`, { metadata: { name: 'db' }, target: { kind: 'Node', name } });

  beforeEach(async () => {
    for (const name of ['n1', 'n2', 'old']) {
      await addNode(server, name, { cpu: '8', pods: '100', 'ephemeral-storage': '10Gi' });
      const status = { volumeDirectory: '/v', volumeTypes: name === 'old' ? [] : ['encrypted'] };
      await server.mergePatch(`/api/v1/nodes/${name}/status`, { status });
    }
    await server.post(classes, encryptedClass);
    const { body: claim } = await server.post('/api/v1/namespaces/default/persistentvolumeclaims', {
      metadata: { name: 'data' },
      spec: {
        storageClassName: 'encrypted',
        accessModes: ['ReadWriteOnce'],
        resources: { requests: { storage: '1Gi' } },
      },
    });
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    const containers = [{ name: 'main', command: ['true'] }];
    await server.post(tasks, { metadata: { name: 'db' }, spec: { containers, volumes } });
    expect((await bind('old')).body.message).toContain('node old cannot encrypt volumes');
    expect((await bind('n1')).status).toBe(201);
    const name = volumeKeyName(`pvc-${claim.metadata.uid}`, 'n1');
    [volume, key] = [`/api/v1/persistentvolumes/pvc-${claim.metadata.uid}`, `${secrets}/${name}`];
    draft = { metadata: { name }, type: volumeKeyType, data: { key: btoa('k'.repeat(64)) } };
    await server.get(volume);
  });

  it("is created and read only by the volume's node, which gets no other Secret that way", async () => {
    expect((await server.get(key, n1)).status).toBe(404);
    const refused = [
      await server.post(secrets, draft, n2),
      await server.post(secrets, { ...draft, metadata: { name: volumeKeyName('pvc-other', 'n1') } }, n1),
      await server.post(secrets, { ...draft, type: 'Opaque' }, n1),
      await server.post(secrets, { ...draft, data: { ...draft.data, token: btoa('x') } }, n1),
      await server.post('/api/v1/namespaces/default/secrets', draft, n1),
    ];
    expect(refused.map(({ status }) => status)).toEqual(Array(5).fill(403));
    expect((await server.post(secrets, draft, n1)).status).toBe(201);
    expect((await server.get(key, n1)).body.data).toEqual(draft.data);
    expect((await server.get(key, n2)).status).toBe(403);
    await server.post(secrets, { metadata: { name: 'other' } });
    expect((await server.delete(`${secrets}/other`, undefined, n1)).status).toBe(403);
  });

  it("cannot be read by an administrator of the claim's namespace", async () => {
    await server.post(secrets, draft, n1);
    const apiGroup = 'rbac.authorization.k8s.io';
    await server.post(`/apis/${apiGroup}/v1/namespaces/default/rolebindings`, {
      metadata: { name: 'ann' },
      roleRef: { apiGroup, kind: 'ClusterRole', name: 'admin' },
      subjects: [{ apiGroup, kind: 'User', name: 'ann' }],
    });
    const ann = { user: { name: 'ann', groups: ['system:authenticated'] } };
    const urls = ['/api/v1/namespaces/default/secrets', key, `${key}?versions=true`, secrets];
    const responses = await Promise.all(urls.map((url) => server.get(url, ann)));
    expect(responses.map(({ status }) => status)).toEqual([200, 403, 403, 403]);
  });

  it('changes only while the node cannot unlock the volume, and the volume cannot become plain', async () => {
    await server.post(secrets, draft, n1);
    const change = { data: { key: btoa('x'.repeat(64)) } };
    expect((await server.mergePatch(key, change)).body.message).toContain('cannot change');
    expect((await server.mergePatch(volume, { spec: { local: { path: '/v/plain' } } })).status).toBe(422);
    await server.mergePatch(volume, { metadata: { annotations: { 'gantry.dev/mount-error': 'wrong' } } }, n1);
    await server.get(volume);
    expect((await server.mergePatch(key, change)).status).toBe(200);
  });

  it.each([
    ['Delete', 200],
    ['Retain', 403],
  ])('with the reclaim policy %s, gives %i to a deletion in the last step only', async (policy, status) => {
    await server.post(secrets, draft, n1);
    await server.mergePatch(volume, { spec: { persistentVolumeReclaimPolicy: policy } });
    await server.delete(volume);
    expect((await server.delete(key)).body.message).toContain(
      '(claim default/data); delete the volume first',
    );
    await server.delete(secrets);
    expect((await server.delete(key, undefined, n1)).status).toBe(403);
    await server.mergePatch(volume, { metadata: { finalizers: ['gantry.dev/local-volume'] } });
    await server.get(volume);
    expect((await server.delete(key, undefined, n2)).status).toBe(403);
    expect((await server.delete(key, undefined, n1)).status).toBe(status);
  });
});
