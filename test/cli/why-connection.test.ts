/**
 * Tests `gantry why connection`, which shows the network policy rule, if any, that allows one task to connect
 * to another.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Task } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const { client } = line.cluster;
  for (const [index, app] of ['web', 'db', 'other'].entries()) {
    const ports = app === 'db' ? [{ name: 'sql', containerPort: 5432 }] : [];
    const spec = { hostNetwork: false, containers: [{ name: 'main', command: ['true'], ports }] };
    await client.create(Task, { metadata: { namespace: 'default', name: app, labels: { app } }, spec });
    const body = { status: { addresses: [`10.64.0.${index + 1}`], hostIP: '192.0.2.1' } };
    const key = { namespace: 'default', name: app };
    await client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
  }
  await line.gantry('apply -f -', {
    stdin: `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db}, spec: {
      podSelector: {matchLabels: {app: db}},
      ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: sql}]}]}}`,
  });
});
afterAll(() => line.stop());

test('names the rule that allows a connection on each port that the server declares', async () => {
  expect(await line.gantry('why connection web db')).toMatchObject({
    code: 0,
    out: `default/web to default/db, port 5432/TCP: allowed
  egress   allowed: no policy selects web
  ingress  allowed by default/db, ingress[0]
`,
  });
});

test('needs no permission outside the namespace of the two tasks', async () => {
  await line.gantry('apply -f -', {
    stdin: `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: alice},
      subjects: [{kind: User, name: alice}], roleRef: {kind: ClusterRole, name: view}}`,
  });
  const { out, err } = await line.gantry('why connection web db', {
    user: { name: 'alice', groups: ['system:authenticated'] },
  });
  expect(out, err).toContain('allowed by default/db');
});

test('names the policies that deny a connection', async () => {
  const refused = 'refused: db is selected by NetworkPolicy default/db, and no policy rule allows';
  expect((await line.gantry('why connection other db sql')).out).toContain(`${refused} default/other`);
  expect((await line.gantry('why connection web db 80')).out).toContain('port 80/TCP: refused');
  expect((await line.gantry('why connection 198.51.100.7 db.default 5432')).out).toContain(refused);
  const { out } = await line.gantry('why connection 192.0.2.1 db -o json');
  expect(JSON.parse(out)).toMatchObject({
    ports: [{ port: 5432, allowed: true, sides: [{}, { why: 'OwnNode' }] }],
  });
});

test('reports missing and invalid arguments', async () => {
  const { code, err } = await line.gantry('why connection web');
  expect(code).not.toBe(0);
  expect(err).toContain('gantry why connection CLIENT SERVER [PORT]');
  expect((await line.gantry('why connection db web')).err).toContain('web declares no ports');
  expect((await line.gantry('why connection web db 0')).err).toContain('"0" is not a valid port');
  expect((await line.gantry('why connection web nobody')).err).toContain('nobody');
});
