/**
 * Tests certificates issued by the cluster's own CA, and the handling of ACME errors, against the real API
 * server.
 */
import { X509Certificate } from 'node:crypto';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ConfigMap, Event, Ingress, Secret } from '../../../../api/kinds/resources.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import { certificateId } from '../../../../controllers/networking/certificates/renewal-info.ts';
import { readAll } from '../../../../lib/read-all.ts';
import { eventually, patience } from '../../../kit/eventually.ts';
import { listening } from '../../../kit/listening.ts';
import { testAuthority } from '../../../kit/test-authority.ts';
import { ControlPlane } from '../../control-plane.ts';

const namespace = 'default';
const root = { namespace: 'kube-public', name: 'gantry-ingress-authority' };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
});
afterEach(() => plane.stop());

const createIngress = (name: string, host: string, secretName = `${name}-cert`) =>
  plane.client.create(Ingress, {
    metadata: { name, namespace, annotations: { 'gantry.dev/certificate': 'auto' } },
    spec: {
      rules: [
        {
          host,
          http: {
            paths: [
              { path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } },
            ],
          },
        },
      ],
      tls: [{ hosts: [host], secretName }],
    },
  } as never);
const secret = (name: string) => plane.client.get(Secret, { namespace, name });
const certificateOf = ({ data = {} }: Secret) =>
  new X509Certificate(Buffer.from(data['tls.crt'] ?? '', 'base64'));
const statusOf = async (name: string) =>
  (await plane.client.get(Ingress, { namespace, name })).metadata.annotations?.[
    'gantry.dev/certificate-status'
  ];
const eventsOf = async (name: string) =>
  (await plane.client.list(Event, { namespace })).items.filter(
    ({ involvedObject }) => involvedObject.name === name,
  );

test("the cluster's ingress CA issues the certificate of a .localhost name despite ACME settings", async () => {
  await plane.client.create(ConfigMap, {
    metadata: { namespace: 'kube-system', name: 'gantry-acme' },
    data: { directory: 'https://acme.invalid/' },
  });
  plane.startControllers();
  await createIngress('shop', 'shop.localhost');
  const made = await eventually('the Secret', () => secret('shop-cert'));
  const { data } = await plane.client.get(ConfigMap, root);
  expect(certificateOf(made).checkIssued(new X509Certificate(data!['ca.crt']!))).toBe(true);
});

test("without ACME settings, the cluster's ingress CA issues the certificate, and any user can read the CA certificate", async () => {
  plane.startControllers();
  await createIngress('shop', 'shop.example');
  const made = await eventually('the Secret', () => secret('shop-cert'));
  const reader = plane.clientAs({ name: 'anna', groups: ['system:authenticated'] });
  const { data } = await reader.get(ConfigMap, root);
  const authority = new X509Certificate(data!['ca.crt']!);
  expect(certificateOf(made).verify(authority.publicKey)).toBe(true);
  expect(certificateOf(made).checkIssued(authority)).toBe(true);
  expect(certificateOf(made).checkHost('shop.example')).toBe('shop.example');
  await expect(reader.get(ConfigMap, { ...root, name: 'other' })).rejects.toMatchObject({
    reason: 'Forbidden',
  });
  await vi.waitFor(
    async () =>
      expect(await statusOf('shop')).toMatch(/^until .*: shop-cert issued by the cluster's ingress CA/),
    patience,
  );

  await plane.client.delete(Secret, { namespace, name: 'shop-cert' });
  const again = await eventually('another', () => secret('shop-cert'));
  expect(certificateOf(again).verify(authority.publicKey)).toBe(true);

  const body = { metadata: { annotations: { 'gantry.dev/certificate': null } } };
  await plane.client.patch(Ingress, { namespace, name: 'shop' }, { type: 'merge', body });
  await vi.waitFor(async () => expect(await statusOf('shop')).toBeUndefined(), patience);
  expect((await secret('shop-cert')).metadata.uid).toBe(again.metadata.uid);
});

test('a Secret that a user created is not overwritten', async () => {
  await plane.client.create(Secret, {
    metadata: { namespace, name: 'shop-cert' },
    stringData: { mine: 'x' },
  } as never);
  plane.startControllers();
  await createIngress('shop', 'shop.example');
  await vi.waitFor(
    async () => expect(await statusOf('shop')).toContain('shop-cert is not managed by Gantry'),
    patience,
  );
  expect((await secret('shop-cert')).data).toEqual({ mine: Buffer.from('x').toString('base64') });
});

test("the controller honors an ACME server's Retry-After, even across a restart", async () => {
  const { authority, serving } = await testAuthority();
  const orders: string[] = [];
  const address = await listening(
    (request, response) => {
      const path = request.url ?? '';
      response.setHeader('replay-nonce', 'n');
      const url = (name: string) => `https://${request.headers.host}/${name}`;
      const answer = (status: number, body: object) => {
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
      };
      if (path === '/dir')
        return answer(200, { newNonce: url('nonce'), newAccount: url('account'), newOrder: url('order') });
      if (path === '/account') response.setHeader('location', url('account/1'));
      if (path !== '/order') return answer(200, {});
      orders.push(path);
      response.setHeader('retry-after', '7200');
      const problem = { type: 'urn:ietf:params:acme:error:rateLimited', detail: 'too many\u001b[2J orders' };
      return answer(429, problem);
    },
    { cert: serving.certPem, key: serving.keyPem },
  );
  const programs = await mkdtemp(join(tmpdir(), 'gantry-test-dns-'));
  onTestFinished(() => rm(programs, { recursive: true, force: true }));
  await writeFile(join(programs, 'none'), '#!/bin/sh\n');
  await chmod(join(programs, 'none'), 0o755);
  await plane.client.create(ConfigMap, {
    metadata: { namespace: 'kube-system', name: 'gantry-acme' },
    data: {
      directory: `https://${address}/dir`,
      'ca.crt': authority.certPem,
      challenge: 'dns-01',
      'dns-program': 'none',
    },
  });
  const start = () => plane.startControllers(undefined, { certificates: { dnsPrograms: programs } });
  start();
  await createIngress('shop', 'shop.example');
  const words = `${address}: too many orders`;
  await vi.waitFor(
    async () => expect(await statusOf('shop')).toContain(`failed: shop-cert: ${words}`),
    patience,
  );
  const [event] = (await eventsOf('shop')).filter(({ reason }) => reason === 'CertificateFailed');
  expect(event?.message).toContain(words);
  const triedAgain = Date.parse(/retrying at (\S+) \(/.exec(event?.message ?? '')?.[1] ?? '');
  expect(triedAgain - Date.parse(event?.lastTimestamp ?? '')).toBeGreaterThan(7_100_000);
  await plane.stopControllers();
  const body = { metadata: { annotations: { 'gantry.dev/certificate-status': null } } };
  await plane.client.patch(Ingress, { namespace, name: 'shop' }, { type: 'merge', body });
  start();
  await vi.waitFor(async () => expect(await statusOf('shop')).toContain('failed'), patience);
  expect(orders).toHaveLength(1);
  await plane.client.delete(Secret, { namespace, name: 'shop-cert.order' });
  await vi.waitFor(() => expect(orders).toHaveLength(2), patience);
});

test('a certificate is renewed early when the CA asks for it, with an order that names the old certificate', async () => {
  const { authority, serving } = await testAuthority();
  const polled: string[] = [];
  const orders: { replaces?: string }[] = [];
  const address = await listening(
    async (request, response) => {
      const { url: path = '', headers } = request;
      const url = (name: string) => `https://${headers.host}/${name}`;
      const answer = (status: number, body: object): void => {
        const sent = { 'content-type': 'application/json', 'replay-nonce': 'n', location: url('account/1') };
        response.writeHead(status, sent).end(JSON.stringify(body));
      };
      if (path === '/dir')
        return answer(200, {
          newNonce: url('nonce'),
          newAccount: url('account'),
          newOrder: url('order'),
          renewalInfo: url('ari'),
        });
      if (path.startsWith('/ari/')) {
        polled.push(path.slice('/ari/'.length));
        return answer(200, {
          suggestedWindow: { start: '2020-01-01T00:00:00Z', end: '2020-01-02T00:00:00Z' },
        });
      }
      if (path !== '/order') return answer(200, {});
      const { payload } = JSON.parse(String(await readAll(request)));
      orders.push(JSON.parse(Buffer.from(payload, 'base64url').toString()));
      return answer(409, { type: 'urn:ietf:params:acme:error:alreadyReplaced', detail: 'already replaced' });
    },
    { cert: serving.certPem, key: serving.keyPem },
  );
  const directory = `https://${address}/dir`;
  const old = await issueCertificate(await createCertificateAuthority(), {
    commonName: 'shop',
    hosts: ['shop.example'],
    usage: 'server',
    days: 90,
  });
  await plane.client.create(Secret, {
    metadata: { namespace, name: 'shop-cert', annotations: { 'gantry.dev/issued-by': directory } },
    type: 'kubernetes.io/tls',
    stringData: { 'tls.crt': old.certPem, 'tls.key': old.keyPem },
  });
  await plane.client.create(ConfigMap, {
    metadata: { namespace: 'kube-system', name: 'gantry-acme' },
    data: { directory, 'ca.crt': authority.certPem, challenge: 'dns-01', 'dns-program': 'true' },
  });
  plane.startControllers(undefined, { certificates: { dnsPrograms: '/bin' } });
  await createIngress('shop', 'shop.example');
  await vi.waitFor(async () => expect(await statusOf('shop')).toContain('already replaced'), patience);
  const certificate = new X509Certificate(old.certPem);
  const id = (await certificateId(certificate)) ?? '';
  const [keyId = '', serial = ''] = id.split('.');
  // Both parts must appear in the certificate as DER values, with their tag and length.
  for (const [tag, part] of [
    [0x80, keyId],
    [0x02, serial],
  ] as const) {
    const bytes = Buffer.from(part, 'base64url');
    expect(certificate.raw.includes(Buffer.from([tag, bytes.length, ...bytes]))).toBe(true);
  }
  expect(polled).toEqual([id]);
  expect(orders.map(({ replaces }) => replaces)).toEqual([id, undefined]);
});
