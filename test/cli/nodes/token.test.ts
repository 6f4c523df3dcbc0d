/** Tests creating, listing and deleting join tokens with the CLI. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConfigMap, Secret } from '../../../api/kinds/resources.ts';
import { keyHashOf } from '../../../api/meta/certificates/join-token.ts';
import { createCertificateAuthority } from '../../../api/server/access/pki.ts';
import { type CommandLine, commandLine } from '../command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

test('token create fails if the cluster publishes no CA certificate', async () => {
  const { code, err } = await line.gantry('token create');
  expect([code, err]).toEqual([1, expect.stringContaining('start the API server with --advertise-address')]);
  expect((await line.gantry('token list')).out).toBe('ID   FOR   EXPIRES IN   DESCRIPTION\n');
});

test('a token is shown once, and listed without its secret', async () => {
  const { certPem } = await createCertificateAuthority();
  const cluster = { 'certificate-authority-data': Buffer.from(certPem).toString('base64') };
  await line.cluster.client.create(ConfigMap, {
    metadata: { name: 'cluster-info', namespace: 'kube-public' },
    data: { kubeconfig: JSON.stringify({ clusters: [{ cluster }] }) },
  });
  const { code, out, err } = await line.gantry(['token', 'create', '--server', '--description', 'rack 7']);
  expect(code).toBe(0);
  const [id = '', secret = '', hash] = out.trim().split('.');
  expect(hash).toBe(keyHashOf(certPem));
  expect(err).toBe('The token is valid for 24h. Join with: gantry join in-process --token TOKEN --server\n');
  const list = await line.gantry('token list');
  expect(list.out).toMatch(new RegExp(`^${id} +servers +2[34]h +rack 7$`, 'm'));
  expect(list.out).not.toContain(secret);
  expect((await line.gantry(['token', 'delete', id, 'abcdef'])).err).toContain('token abcdef not found');
  const { items } = await line.cluster.client.list(Secret, { namespace: 'kube-system' });
  expect(items).toEqual([]);
});

test('creating a join token requires permission to approve node certificates', async () => {
  const user = { name: 'ed', groups: ['system:authenticated'] };
  const rbac = { apiGroup: 'rbac.authorization.k8s.io' };
  const { raw } = line.cluster.client;
  const path = `/apis/${rbac.apiGroup}/v1/namespaces/kube-system/rolebindings`;
  const body = {
    metadata: { name: 'ed' },
    roleRef: { ...rbac, kind: 'ClusterRole', name: 'edit' },
    subjects: [{ ...rbac, kind: 'User', name: 'ed' }],
  };
  await raw.call(line.cluster.client, path, { method: 'POST', body });
  const data = ['token-id=abcdef', 'token-secret=0123456789abcdef', 'usage-bootstrap-authentication=true'];
  const stdin = JSON.stringify({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'bootstrap-token-abcdef', namespace: 'kube-system' },
    type: 'bootstrap.kubernetes.io/token',
    stringData: Object.fromEntries(data.map((entry) => entry.split('='))),
  });
  const { code, err } = await line.gantry('create -f -', { stdin, user });
  expect([code, err]).toEqual([
    1,
    expect.stringMatching(/"ed" may not approve certificates for signer .*-kubelet/),
  ]);
});
