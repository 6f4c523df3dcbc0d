// @module-tag ci
/**
 * Tests that client and node certificates are signed as kube-controller-manager signs them. OpenSSL generates
 * the keys and requests.
 */
import { X509Certificate } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SigningRequest } from '../../../../api/kinds/certificates/signing-request.ts';
import { CertificateSigningRequest } from '../../../../api/kinds/resources.ts';
import { createCertificateAuthority } from '../../../../api/server/access/pki.ts';
import {
  certificateLifetimeSeconds,
  requestExpiryMs,
} from '../../../../controllers/access/certificate-signer/decide.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const client = 'kubernetes.io/kube-apiserver-client';
const nodeClient = 'kubernetes.io/kube-apiserver-client-kubelet';
const nodeServer = 'kubernetes.io/kubelet-serving';
const [forClients, forServers] = [
  ['digital signature', 'client auth'],
  ['digital signature', 'server auth'],
];

let directory: string;
let cluster: ControlPlane;
let authority: X509Certificate;
let count = 0;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'signer-'));
  const { certPem, keyPem } = await createCertificateAuthority();
  const [certificate, key] = [join(directory, 'ca.crt'), join(directory, 'ca.key')];
  await Promise.all([writeFile(certificate, certPem), writeFile(key, keyPem)]);
  authority = new X509Certificate(certPem);
  cluster = await ControlPlane.start();
  cluster.startControllers(undefined, {
    signing: { certificate, key, mostSeconds: 86_400 },
    isChosen: (name) => name === 'certificate-signer',
  });
});
afterAll(async () => {
  await cluster.stop();
  await rm(directory, { recursive: true });
});

async function createRequest(
  subject: string,
  spec: Pick<SigningRequest['spec'], 'signerName' | 'usages' | 'expirationSeconds'>,
  names = '',
  key = 'rsa:2048',
): Promise<SigningRequest> {
  const name = `request-${count++}`;
  const file = join(directory, name);
  const extension = names ? ['-addext', `subjectAltName=${names}`] : [];
  const curve = key === 'ec' ? ['-pkeyopt', 'ec_paramgen_curve:P-256'] : [];
  const output = ['-keyout', `${file}.key`, '-out', file];
  await execa('openssl', [
    'req',
    '-new',
    '-newkey',
    key,
    ...curve,
    '-nodes',
    '-subj',
    subject,
    ...extension,
    ...output,
  ]);
  const request = (await readFile(file)).toString('base64');
  return cluster.client.create(CertificateSigningRequest, { metadata: { name }, spec: { request, ...spec } });
}

async function approve({ metadata }: SigningRequest): Promise<SigningRequest> {
  const { name } = metadata;
  const lastUpdateTime = new Date().toISOString();
  const conditions = [{ type: 'Approved', status: 'True', reason: 'Fine', lastUpdateTime }];
  await cluster.client.patch(
    CertificateSigningRequest,
    { name },
    { type: 'merge', body: { status: { conditions } } },
    { subresource: 'approval' },
  );
  return eventually(`${name} is answered`, async () => {
    const request = await cluster.client.get(CertificateSigningRequest, { name });
    const { certificate, conditions: all = [] } = request.status;
    return (certificate !== undefined || all.some(({ type }) => type === 'Failed')) && request;
  });
}

const certificateIn = ({ status }: SigningRequest): X509Certificate =>
  new X509Certificate(Buffer.from(status.certificate ?? '', 'base64'));

describe('the built-in Kubernetes signers', () => {
  it.each(['rsa:2048', 'ec'])(
    'issue the requested client certificate for a key of type %s after approval',
    async (key) => {
      const asked = await createRequest(
        '/O=devs/CN=jane',
        { signerName: client, usages: forClients, expirationSeconds: 3600 },
        '',
        key,
      );
      const certificate = certificateIn(await approve(asked));
      expect(certificate.subject).toBe('O=devs\nCN=jane');
      expect(certificate.verify(authority.publicKey)).toBe(true);
      expect(certificate.checkIssued(authority)).toBe(true);
      expect(certificate.ca).toBe(false);
      expect(certificate.keyUsage).toEqual(['1.3.6.1.5.5.7.3.2']);
      const lifeSeconds = (Date.parse(certificate.validTo) - Date.parse(certificate.validFrom)) / 1000;
      expect(lifeSeconds).toBe(3600 + 300);
    },
  );

  it.each([
    [client, 'system\\:masters', 'eve'],
    [client, `#0c0e${Buffer.from('system:masters').toString('hex')}`, 'eve'],
    [client, 'devs', 'CORP\\jane'],
    [client, '"devs"', '\\\\#eve\\'],
    [nodeClient, 'system:nodes', 'system:node:"gantry-admin"'],
  ])('copy the subject literally through %s: O=%s, CN=%s', async (signerName, O, CN) => {
    // OpenSSL treats a backslash in -subj as an escape character.
    const subject = `/O=${O}/CN=${CN}`.replaceAll('\\', '\\\\');
    const issued = await approve(await createRequest(subject, { signerName, usages: forClients }, '', 'ec'));
    expect({ ...certificateIn(issued).toLegacyObject().subject }).toEqual({ O, CN });
  });

  it.each([
    [client, '/CN=jane', ['client auth'], '', 'sslclient'],
    [client, '/CN=jane', [...forClients, 'key encipherment'], '', 'sslclient'],
    [nodeServer, '/O=system:nodes/CN=system:node:n1', forServers, 'DNS:n1', 'sslserver'],
  ])(
    'issue certificates through %s that OpenSSL accepts: %s, %j %s',
    async (signerName, subject, usages, names, purpose) => {
      const { status } = await approve(await createRequest(subject, { signerName, usages }, names));
      const file = join(directory, `issued-${count}`);
      await writeFile(file, Buffer.from(status.certificate ?? '', 'base64'));
      const authorityFile = join(directory, 'ca.crt');
      await execa('openssl', ['verify', '-purpose', purpose, '-CAfile', authorityFile, file]);
    },
  );

  it('issue a node serving certificate with the requested names and addresses', async () => {
    const spec = { signerName: nodeServer, usages: forServers };
    const asked = await createRequest('/O=system:nodes/CN=system:node:n1', spec, 'DNS:n1,IP:10.0.0.7');
    expect(certificateIn(await approve(asked)).subjectAltName).toBe('DNS:n1, IP Address:10.0.0.7');
  });

  it.each([
    [client, '/CN=jane', forServers, '', 'invalid usage for client certificate: server auth'],
    [
      client,
      '/CN=jane',
      ['digital signature'],
      '',
      'missing required usage for client certificate: client auth',
    ],
    [
      client,
      '/CN=jane',
      forClients,
      'RID:1.2.3',
      'only DNS, IP, Email and URI subjectAltNames can be signed',
    ],
    [
      'gantry.dev/service',
      '/CN=gone',
      forClients,
      'DNS:gone.default.task',
      'the task that the certificate was requested for no longer exists',
    ],
    [nodeClient, '/O=devs/CN=system:node:n1', forClients, '', 'subject organization is not system:nodes'],
    [
      nodeClient,
      '/O=system:nodes/CN=n1',
      forClients,
      '',
      'subject common name does not begin with system:node:',
    ],
    [
      nodeClient,
      '/O=system:nodes/CN=system:node:n1',
      forClients,
      'DNS:n1',
      'DNS subjectAltNames are not allowed',
    ],
    [nodeServer, '/O=system:nodes/CN=system:node:n1', forServers, '', 'DNS or IP subjectAltName is required'],
    [
      nodeServer,
      '/O=system:nodes/CN=system:node:n1',
      forClients,
      'DNS:n1',
      'usages did not match [digital signature key encipherment server auth]',
    ],
  ])('%s rejects %s for %j %s: %s', async (signerName, subject, usages, names, message) => {
    const { status } = await approve(await createRequest(subject, { signerName, usages }, names));
    expect(status.certificate).toBeUndefined();
    expect(status.conditions).toContainEqual(
      expect.objectContaining({ type: 'Failed', status: 'True', reason: 'SignerValidationFailure', message }),
    );
  });

  it.each([
    ['whose subject was changed after signing', 'jane', 'john', 'does not match its public key'],
    ['that is malformed', '0', '1', 'unable to parse the request'],
  ])('sign no request %s', async (_what, from, to, message) => {
    const spec = { signerName: client, usages: forClients };
    const [begin, ...lines] = atob((await createRequest('/CN=jane', spec, '', 'ec')).spec.request)
      .trim()
      .split('\n');
    const end = lines.pop();
    const request = btoa([begin, btoa(atob(lines.join('')).replace(from, to)), end, ''].join('\n'));
    const draft = { metadata: { name: `request-${count++}` }, spec: { ...spec, request } };
    const { status } = await approve(await cluster.client.create(CertificateSigningRequest, draft));
    expect(status.certificate).toBeUndefined();
    expect(status.conditions?.at(-1)?.message).toContain(message);
  });

  it.each(['system:masters', 'system:gantry'])('reject a request for membership of %s', async (group) => {
    const asking = createRequest(`/O=${group}/CN=eve`, { signerName: client, usages: forClients });
    await expect(asking).rejects.toMatchObject({
      reason: 'Forbidden',
      message: `use of ${client} signer with ${group} group is not allowed`,
    });
  });
});

describe('a CertificateSigningRequest', () => {
  const hourMs = 3_600_000;
  const requestOf = (status: SigningRequest['status']): SigningRequest => ({
    apiVersion: 'certificates.k8s.io/v1',
    kind: 'CertificateSigningRequest',
    metadata: { name: 'a', creationTimestamp: '1970-01-01T00:00:00Z' },
    spec: { request: '', signerName: client },
    status,
  });
  const approved = { type: 'Approved', status: 'True' as const, lastUpdateTime: '1970-01-01T02:00:00Z' };

  it("is retained for a day while pending, for an hour once issued or denied, and never beyond its certificate's expiry", () => {
    expect(requestExpiryMs(requestOf({}))).toBe(24 * hourMs);
    expect(requestExpiryMs(requestOf({ conditions: [approved] }))).toBe(24 * hourMs);
    const issued = requestOf({ conditions: [approved], certificate: 'MA==' });
    expect(requestExpiryMs(issued)).toBe(3 * hourMs);
    expect(requestExpiryMs(issued, 2.5 * hourMs)).toBe(2.5 * hourMs);
    expect(requestExpiryMs(requestOf({ conditions: [{ ...approved, type: 'Denied' }] }))).toBe(3 * hourMs);
  });

  it('gets a certificate of the requested duration, up to the maximum', () => {
    const spec = { request: '', signerName: client };
    expect(certificateLifetimeSeconds(spec, 86_400)).toBe(86_400);
    expect(certificateLifetimeSeconds({ ...spec, expirationSeconds: 3600 }, 86_400)).toBe(3600);
    expect(certificateLifetimeSeconds({ ...spec, expirationSeconds: 1e9 }, 86_400)).toBe(86_400);
  });
});
