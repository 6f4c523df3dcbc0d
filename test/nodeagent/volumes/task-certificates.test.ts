/**
 * Tests task certificates end to end: the agent requests them through a real API server, and the controllers
 * sign them.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { Service, Task } from '../../../api/kinds/resources.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { TaskCertificates } from '../../../nodeagent/volumes/task-certificates.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';

const wish = { signerName: 'gantry.dev/service', keyType: 'ECDSAP256', maxExpirationSeconds: 3600 };
let plane: ControlPlane;
let task: Task;

beforeAll(async () => {
  plane = await ControlPlane.start();
  plane.startControllers(undefined, { isChosen: (name) => name.startsWith('certificate-') });
  for (const name of ['n1', 'n2']) await plane.addNode(name);
  await createService('shop', { app: 'shop' });
  await createService('other', { app: 'other' });
  const metadata = { name: 'web', namespace: 'default', labels: { app: 'shop' } };
  await plane.client.create(Task, {
    metadata,
    spec: { containers: [{ name: 'main', command: ['x'] }] },
  } as never);
  await plane.client.commit({
    mode: 'Incremental',
    binds: [{ namespace: 'default', name: 'web', node: 'n1' }],
  });
  task = await plane.client.get(Task, metadata);
});
afterAll(() => plane.stop());

const createService = (name: string, selector: object) =>
  plane.client.create(Service, {
    metadata: { name, namespace: 'default' },
    spec: { selector, ports: [{ port: 80 }] },
  } as never);
const record = () => ({ uid: task.metadata.uid, task }) as unknown as TaskRecord;
const namesOf = ({ certPem }: { certPem: string }) => new X509Certificate(certPem).subjectAltName;

it('a task certificate names the services that select the task, and its key stays on the node', async () => {
  const clock = new VirtualClock(Date.now());
  const services: Service[] = [];
  const certificates = new TaskCertificates({
    client: plane.clientOfNode('n1'),
    clock,
    services: () => services,
  });
  // Advance the virtual clock, because the client polls for the signed certificate.
  const ticking = setInterval(() => void clock.advance(100), 20);
  try {
    const first = await certificates.credential(record(), wish);
    const identity = 'URI:spiffe://cluster.local/ns/default/sa/default';
    expect(namesOf(first)).toBe(`DNS:shop.default.svc, DNS:shop.default.svc.cluster.local, ${identity}`);
    const certificate = new X509Certificate(first.certPem);
    expect(certificate.checkPrivateKey(createPrivateKey(first.keyPem))).toBe(true);
    const root = new X509Certificate(await certificates.root(record(), wish.signerName));
    expect(certificate.checkIssued(root) && certificate.verify(root.publicKey)).toBe(true);
    expect(await certificates.credential(record(), wish)).toBe(first);

    services.push(await createService('also', { app: 'shop' }));
    await clock.advance(60_000);
    await vi.waitFor(async () =>
      expect(namesOf(await certificates.credential(record(), wish))).toContain('also.default.svc'),
    );
  } finally {
    clearInterval(ticking);
  }
});

it('a certificate request fails from another node or with an unsupported signer', async () => {
  const clock = new VirtualClock(Date.now());
  const other = new TaskCertificates({ client: plane.clientOfNode('n2'), clock, services: () => [] });
  const ticking = setInterval(() => void clock.advance(100), 20);
  try {
    await expect(other.credential(record(), wish)).rejects.toThrow(
      'may only be requested by the node that is running the task',
    );
  } finally {
    clearInterval(ticking);
  }
  expect(() => other.credential(record(), { ...wish, signerName: 'example.com/x' })).toThrow(
    'unsupported podCertificate signerName',
  );
});
