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
