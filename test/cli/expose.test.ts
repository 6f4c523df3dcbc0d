import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { Deployment, Ingress, Job, Secret, Service } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const key = { namespace: 'default', name: 'web' };
let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
beforeEach(() => line.gantry('delete jobs,deployments,services,ingresses --all --wait=false'));

const containers = [{ name: 'main', image: 'web', ports: [{ name: 'http', containerPort: 8080 }] }];
const createJob = (spec: object = { containers }) =>
  line.cluster.client.create(Job, { metadata: key, spec: { type: 'Service', template: { spec } } } as never);
const pathsOf = async () =>
  (await line.cluster.client.get(Ingress, key)).spec?.rules?.map(({ host, http }) => [
    host,
    http?.paths.map(({ path, backend }) => [path, backend.service?.name, backend.service?.port?.number]),
  ]);

it('expose creates the Ingress and a missing Service', async () => {
  await createJob();
  expect(await line.gantry('expose job/web --host shop.example')).toMatchObject({
    code: 0,
    out: 'service/web created\ningress/web created\nhttp://shop.example\n',
  });
  expect((await line.cluster.client.get(Service, key)).spec).toMatchObject({
    selector: { 'gantry.dev/job': 'web' },
    ports: [{ port: 80, targetPort: 'http' }],
  });
  expect(await pathsOf()).toEqual([['shop.example', [['/', 'web', 80]]]]);
});

it('expose extends an existing Ingress and finds the Service that selects the tasks', async () => {
  const [labels, name] = [{ app: 'web' }, 'front'];
  await line.cluster.client.create(Deployment, {
    metadata: key,
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } },
  } as never);
  await line.cluster.client.create(Service, {
    metadata: { ...key, name },
    spec: { selector: labels, ports: [{ port: 8000 }] },
  } as never);
  expect((await line.gantry('expose deploy/web --host a.example --tls cert')).out).toBe(
    'ingress/web created\nhttps://a.example\n',
  );
  expect((await line.gantry('expose deploy/web --host a.example --path /x --tls cert')).out).toBe(
    'ingress/web changed\nhttps://a.example/x\n',
  );
  await line.gantry('expose service/front --host b.example');
  expect(await pathsOf()).toEqual([
    [
      'a.example',
      [
        ['/', 'front', 8000],
        ['/x', 'front', 8000],
      ],
    ],
  ]);
  const { spec } = await line.cluster.client.get(Ingress, key);
  expect(spec?.tls).toEqual([{ hosts: ['a.example'], secretName: 'cert' }]);
});

it('expose --tls auto requests a certificate, unless a Secret named auto exists', async () => {
  await createJob();
  expect((await line.gantry('certificate root')).err).toContain('no ingress CA yet');
  const { out } = await line.gantry('expose job/web --host *.shop.example --tls auto');
  expect(out).toContain('clients must trust the CA certificate that "gantry certificate root" prints');
  const ingress = await line.cluster.client.get(Ingress, key);
  expect(ingress.metadata.annotations).toMatchObject({ 'gantry.dev/certificate': 'auto' });
  expect(ingress.spec?.tls).toEqual([{ hosts: ['*.shop.example'], secretName: 'shop.example-any-tls' }]);
  const mine = { namespace: 'default', name: 'auto' };
  await line.cluster.client.create(Secret, { metadata: mine });
  await line.gantry('expose job/web --host own.example --tls auto');
  expect((await line.cluster.client.get(Ingress, key)).spec?.tls).toContainEqual({
    hosts: ['own.example'],
    secretName: 'auto',
  });
  await line.cluster.client.delete(Secret, mine);
});

it.each([
  ['job/web', '--host is required, for example --host shop.example'],
  ['job/web --host a.example --port 1x', '--port 1x: no such port; the containers declare http'],
  ['job/web --host a_b', 'spec.rules[0].host'],
])('expose %s reports the missing or invalid argument', async (words, message) => {
  await createJob();
  const { code, err } = await line.gantry(`expose ${words}`);
  expect(code).not.toBe(0);
  expect(err).toContain(message);
});

it('expose requires --port if the containers declare no ports', async () => {
  await createJob({ containers: [{ name: 'main', command: ['serve'] }] });
  expect((await line.gantry('expose job/web --host a.example')).err).toContain(
    'the containers declare no ports',
  );
  expect((await line.gantry('expose job/web --host a.example --port 99')).code).toBe(0);
  expect((await line.cluster.client.get(Service, key)).spec.ports).toMatchObject([
    { port: 80, targetPort: 99 },
  ]);
});

it('expose matches an existing Service port by container port name, and rejects other ports', async () => {
  await createJob();
  const ports = [
    { name: 'metrics', port: 9000 },
    { name: 'web', port: 80, targetPort: 'http' },
  ];
  await line.cluster.client.create(Service, {
    metadata: key,
    spec: { selector: { 'gantry.dev/job': 'web' }, ports },
  } as never);
  expect((await line.gantry('expose job/web --host a.example --port 8080')).code).toBe(0);
  expect(await pathsOf()).toEqual([['a.example', [['/', 'web', 80]]]]);
  const { code, err } = await line.gantry('expose job/web --host a.example --port 8081');
  expect([code, err]).toEqual([
    expect.any(Number),
    expect.stringContaining('Service web has these ports: metrics, web'),
  ]);
  expect(code).not.toBe(0);
});

it('expose replaces the certificate of a host', async () => {
  await createJob();
  for (const secret of ['old', 'new', 'new'])
    await line.gantry(`expose job/web --host a.example --tls ${secret}`);
  const { spec } = await line.cluster.client.get(Ingress, key);
  expect(spec?.tls).toEqual([{ hosts: ['a.example'], secretName: 'new' }]);
});
