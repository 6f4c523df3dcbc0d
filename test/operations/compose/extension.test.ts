import { expect, test } from 'vitest';
import { projectLabel } from '../../../operations/compose/objects/compose-object.ts';
import { app, converted } from './conversion.ts';

test('x-gantry of an overlay file is merged, and becomes fields of the job', async () => {
  const { job, warnings, conversion } = await converted('production');
  expect(warnings).toEqual([]);
  expect(job('web')).toMatchObject({
    priorityClassName: 'production',
    scale: { min: 2, max: 3, cpu: '60%' },
    update: {
      maxSurge: 1,
      maxUnavailable: 0,
      release: {
        steps: [{ traffic: '10%', pause: '5m' }, { replicas: 2 }],
        gates: [{ errorRate: { max: '1%', minRequests: 50 } }],
      },
    },
  });
  expect(job('db').notify).toEqual([{ on: ['Failed'], email: { to: ['ops@example.com'] } }]);
  for (const { object } of conversion.objects)
    expect(object.metadata.labels?.[projectLabel]).toBe('production');
});

test("hosts become an Ingress to the container's port, with a certificate for each host", async () => {
  const { find, service } = await converted('production');
  const backend = { service: { name: 'web', port: { number: 3000 } } };
  expect(find('Ingress', 'web')).toMatchObject({
    metadata: { annotations: { 'gantry.dev/certificate': 'auto' } },
    spec: {
      tls: [
        { hosts: ['shop.example.com'], secretName: 'shop.example.com-tls' },
        { hosts: ['www.example.com'] },
      ],
      rules: [
        { host: 'shop.example.com', http: { paths: [{ path: '/', backend }] } },
        { host: 'www.example.com', http: { paths: [{ path: '/shop', backend }] } },
      ],
    },
  });
  expect(service('web').ports).toEqual([{ port: 3000 }]);
});

test('an overlay file replaces a list with !override, and removes a key with !reset', async () => {
  const { find } = await converted({
    ...app('x-gantry: {hosts: [a.example], port: 80, tls: auto}'),
    'compose.override.yaml': 'services: {app: {x-gantry: {hosts: !override [b.example], tls: !reset null}}}',
  });
  expect(find('Ingress', 'app')?.['spec']).toEqual({
    rules: [expect.objectContaining({ host: 'b.example' })],
  });
});

test("a backup selects the service's claims, and alerts the service's receivers", async () => {
  const { find, job } = await converted('production');
  const key = 'compose.gantry.dev/claim';
  expect(find('PersistentVolumeClaim', 'data')?.metadata.labels?.[key]).toBe('data');
  expect(find('VolumeBackupSchedule', 'db')?.['spec']).toMatchObject({
    schedule: '0 2 * * *',
    retention: { daily: 7 },
    claimSelector: { matchExpressions: [{ key, values: ['data'] }] },
    notify: job('db').notify,
  });
});

test('a volume that a backup cannot select gives a warning', async () => {
  const { warnings, names } = await converted(
    app('x-gantry: {backup: {schedule: "@daily"}}', 'volumes: [old:/data]\nvolumes: {old: {external: true}}'),
  );
  expect(warnings).toEqual([expect.stringContaining('volumes[0]: is not backed up')]);
  expect(names('VolumeBackupSchedule')).toEqual([]);
});

test.each([
  ['{host: [a.example]}', 'x-gantry.host: unknown key (did you mean "hosts"?)'],
  ['{alerts: []}', 'expected one of hosts, port, tls, release, notify'],
  ['{hosts: a.example}', 'expected a list'],
  ['{hosts: [a.example]}', 'the service has no TCP port'],
  ['{hosts: ["https://a.example"], port: 80}', 'hosts[0]: expected a host name'],
  ['{hosts: [a.example], port: 8080}\n    ports: ["8080:80"]', 'did you mean 80?'],
  ['{tls: true}', 'expected auto, or the name of a Secret'],
  ['{priority: High}', 'expected the name of a priority class'],
  ['{release: {}}', 'steps is missing'],
  ['{release: {steps: [{traffic: 5}]}}', 'steps[0].traffic: expected a whole percentage'],
  ['{release: {steps: [{replicas: 1, pause: soon}]}}', 'steps[0].pause: '],
  ['{release: {steps: [{replicas: 1}], gates: [{error_rate: {}}]}}', '(did you mean "errorRate"?)'],
  ['{release: {steps: [{traffic: 5%}]}}\n    volumes: [/data]', 'needs a second task'],
  ['{notify: [{on: [failed]}]}', '(did you mean "Failed"?)'],
  ['{notify: [{email: {to: [ops]}}]}', 'to[0]: "ops" is not a valid email address'],
  ['{scale: {min: 3, max: 2}}', 'scale.min: must be less than or equal to max'],
  ['{scale: {max: 2}}', 'set deploy.resources.reservations.cpus'],
  ['{scale: {max: 2}}\n    deploy: {mode: global}', 'does not apply'],
  ['{backup: {schedule: nightly}}', 'backup.schedule: '],
  ['{backup: {schedule: "@daily"}}', 'writes to no volume'],
])('x-gantry: %j is refused with its line', async (text, message) => {
  const result = converted(app(`x-gantry: ${text}`));
  await expect(result).rejects.toThrow('compose.yaml:4:');
  await expect(result).rejects.toThrow(message);
});

test('two services cannot have the same host and path', async () => {
  const file = 'services: {a: &a {image: x, x-gantry: {hosts: [a.example], port: 80}}, b: *a}';
  await expect(converted({ 'compose.yaml': file })).rejects.toThrow('already leads to the service a');
});

test('a misspelt or misplaced x-gantry is reported', async () => {
  await expect(converted(app('x-ganrty: {}'))).rejects.toThrow('did you mean "x-gantry"?');
  expect((await converted(app('init: true\nx-gantry: {tls: auto}'))).warnings).toEqual([
    expect.stringContaining('move it into a service'),
  ]);
});
