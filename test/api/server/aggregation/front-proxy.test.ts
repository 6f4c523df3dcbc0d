/**
 * The trust configuration published for aggregated API servers tracks the cluster CA and the front proxy CA.
 */
import { expect, it, onTestFinished } from 'vitest';
import { createCertificateAuthority } from '../../../../api/server/access/pki.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { eventually } from '../../../kit/eventually.ts';
import { TestServer } from '../test-server.ts';

const system = '/api/v1/namespaces/kube-system';

it('a rotated cluster CA and a replaced front proxy CA are published', async () => {
  const clock = new VirtualClock();
  const files = { 'ca.crt': (await createCertificateAuthority()).certPem };
  const server = await TestServer.start({ clock, ownCertificates: () => files });
  onTestFinished(() => server.close());
  server.server.aggregate(files['ca.crt']);
  const published = async () =>
    (await server.get(`${system}/configmaps/extension-apiserver-authentication`)).body.data;
  const before = await eventually('both are published', published);
  expect(before['client-ca-file']).toBe(files['ca.crt']);

  files['ca.crt'] = (await createCertificateAuthority()).certPem;
  await server.post(`${system}/configmaps`, { metadata: { name: 'gantry-credentials' } });
  await eventually(
    'the new CA is published',
    async () => (await published())['client-ca-file'] === files['ca.crt'],
  );

  await server.delete(`${system}/secrets/front-proxy-client`);
  const field = 'requestheader-client-ca-file';
  await eventually('the front proxy has another CA', async () => {
    await clock.advance(30_000);
    return (await published())[field] !== before[field];
  });
  const { body } = await server.get(`${system}/secrets/front-proxy-client`);
  expect(atob(body.data['ca.crt'])).toBe((await published())[field]);
});

it("the reader Role lets an add-on read only the published ConfigMap, which gets an older one's missing keys", async () => {
  const server = await TestServer.start({ clock: new VirtualClock() });
  onTestFinished(() => server.close());
  const name = 'extension-apiserver-authentication';
  await server.post(`${system}/configmaps`, { metadata: { name }, data: { 'client-ca-file': 'old' } });
  server.server.aggregate((await createCertificateAuthority()).certPem);
  const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system';
  await server.post(`${rbac}/rolebindings`, {
    metadata: { name: 'adapter-auth-reader' },
    subjects: [{ kind: 'ServiceAccount', name: 'adapter', namespace: 'monitoring' }],
    roleRef: { kind: 'Role', name: `${name}-reader` },
  });
  const user = { name: 'system:serviceaccount:monitoring:adapter', groups: ['system:authenticated'] };
  // Aggregated API servers list and watch the ConfigMap with this selector.
  const url = `${system}/configmaps?fieldSelector=metadata.name%3D${name}`;
  const [{ data }] = await eventually(
    'the Role exists',
    async () => (await server.get(url, { user })).body.items,
  );
  expect(data).toMatchObject({
    'requestheader-uid-headers': '["X-Remote-Uid"]',
    'requestheader-username-headers': '["X-Remote-User"]',
  });
  for (const other of ['configmaps', 'secrets/front-proxy-client'])
    expect((await server.get(`${system}/${other}`, { user })).status).toBe(403);
});
