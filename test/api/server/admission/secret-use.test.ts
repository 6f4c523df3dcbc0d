/** A user who may not read a Secret cannot have a controller or a proxy read it. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  Application,
  ClusterRole,
  ClusterRoleBinding,
  CronJob,
  Gateway,
  Ingress,
  Job,
  NodePool,
  Probe,
  type Resource,
  Workflow,
} from '../../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { ControlPlane } from '../../../controllers/control-plane.ts';

let plane: ControlPlane;
let author: Client;

beforeAll(async () => {
  plane = await ControlPlane.start();
  const metadata = { name: 'author' };
  const apiGroups = ['gantry.dev', 'networking.k8s.io', 'gateway.networking.k8s.io'];
  const rules = [
    { apiGroups, resources: ['*'], verbs: ['create', 'patch'] },
    { apiGroups: [''], resources: ['secrets'], resourceNames: ['readable'], verbs: ['get'] },
  ];
  await plane.client.create(ClusterRole, { metadata, rules } as never);
  await plane.client.create(ClusterRoleBinding, {
    metadata,
    subjects: [{ kind: 'User', name: 'author' }],
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'author' },
  } as never);
  author = plane.clientAs({ name: 'author', groups: ['system:authenticated'] });
});
afterAll(() => plane.stop());

const url = 'https://hooks.example/';
const notify = (secret: string) => [{ webhook: { url, secret } }];
const job = { type: 'Batch', template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } };
const ingress = (secretName: string) => ({
  tls: [{ secretName }],
  defaultBackend: { service: { name: 'web', port: { number: 80 } } },
});
const schedule = '@daily';

it('the auth-secret of an Ingress requires permission to read the Secret', async () => {
  const annotated = (secret: string) => ({
    metadata: {
      name: 'basic-auth',
      namespace: 'default',
      annotations: {
        'nginx.ingress.kubernetes.io/auth-type': 'basic',
        'nginx.ingress.kubernetes.io/auth-secret': secret,
      },
    },
    spec: ingress('readable'),
  });
  const refusal = {
    reason: 'Forbidden',
    message: expect.stringContaining('auth-secret]: user "author" cannot get'),
  };
  await expect(author.create(Ingress, annotated('private') as never)).rejects.toMatchObject(refusal);
  const { metadata } = await author.create(Ingress, annotated('readable') as never);
  const patch = { type: 'merge', body: annotated('default/private') } as const;
  await expect(author.patch(Ingress, metadata, patch)).rejects.toMatchObject(refusal);
});

const cases: [string, unknown, (secret: string) => object][] = [
  ['webhook', Application, (secret) => ({ notify: notify(secret) })],
  ['webhook', Probe, (secret) => ({ http: { url }, notify: notify(secret) })],
  ['alertmanager', Probe, (secret) => ({ http: { url }, notify: [{ alertmanager: { url, secret } }] })],
  ['job', Job, (secret) => ({ ...job, notify: notify(secret) })],
  ['cron-job', CronJob, (secret) => ({ schedule, jobTemplate: { spec: job }, notify: notify(secret) })],
  [
    'template',
    CronJob,
    (secret) => ({ schedule, jobTemplate: { spec: { ...job, notify: notify(secret) } } }),
  ],
  ['workflow', Workflow, (secret) => ({ steps: [{ name: 'a', job: { ...job, notify: notify(secret) } }] })],
  ['ingress', Ingress, ingress],
  [
    'gateway',
    Gateway,
    (name) => ({
      gatewayClassName: 'gantry',
      listeners: [{ name: 'a', port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name }] } }],
    }),
  ],
  [
    'node-pool',
    NodePool,
    (secret) => ({
      max: 1,
      template: { cpu: '1', memory: '1Gi' },
      provision: { webhook: { url, secret } },
      release: { webhook: { url } },
    }),
  ],
];

it.each(cases)('%s: naming a Secret requires get on it', async (name, kind, specOf) => {
  const resource = kind as Resource<AnyObject>;
  const metadata = resource.namespaced ? { namespace: 'default', name } : { name };
  await expect(author.create(resource, { metadata, spec: specOf('private') } as never)).rejects.toMatchObject(
    {
      reason: 'Forbidden',
      message: expect.stringContaining('cannot get Secret "private"'),
    },
  );
  await author.create(resource, { metadata, spec: specOf('readable') } as never);
});

it('a reference that another user added can stay, but its Secret cannot be sent elsewhere', async () => {
  const key = { namespace: 'default', name: 'shared' };
  await plane.client.create(Probe, {
    metadata: key,
    spec: { http: { url }, notify: notify('private') },
  } as never);
  const patch = (spec: object) => author.patch(Probe, key, { type: 'merge', body: { spec } });
  await patch({ periodSeconds: 60 });
  const elsewhere = [{ webhook: { url: 'https://other.example/', secret: 'private' } }];
  await expect(patch({ notify: elsewhere })).rejects.toMatchObject({ reason: 'Forbidden' });
});

it('an Ingress of another controller is checked when it changes to a class of Gantry', async () => {
  const key = { namespace: 'default', name: 'foreign' };
  await author.create(Ingress, {
    metadata: key,
    spec: { ...ingress('private'), ingressClassName: 'nginx' },
  } as never);
  const body = { spec: { ingressClassName: 'gantry' } };
  await expect(author.patch(Ingress, key, { type: 'merge', body })).rejects.toMatchObject({
    reason: 'Forbidden',
  });
});
