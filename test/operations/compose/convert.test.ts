// @module-tag ci
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { withVariables } from '../../../nodeagent/hooks/variable-references.ts';
import { buildCommand, buildGroups } from '../../../operations/compose/build-groups.ts';
import { manifestText } from '../../../operations/compose/manifests.ts';
import { app, converted } from './conversion.ts';
import { corpusPath, directoryWith, projectIn } from './projects.ts';

test('an app with a migration and a database becomes readable manifests', async () => {
  const { conversion, warnings } = await converted('shop');
  await expect(manifestText(conversion)).toMatchFileSnapshot('shop-manifests.yaml');
  expect(warnings).toEqual([]);
  expect(buildGroups(conversion.project).map((group) => buildCommand(group, conversion.project))).toEqual([
    'gantry build -t shop-api test/operations/compose/corpus/shop',
  ]);
});

test('files saved on Windows give the same objects', async () => {
  const windows = (name: string): string =>
    `\ufeff${readFileSync(corpusPath(`variables/${name}`), 'utf8').replaceAll('\n', '\r\n')}`;
  const saved = await converted({
    'compose.yaml': windows('compose.yaml'),
    '.env': Buffer.from(windows('.env'), 'utf16le'),
  });
  expect(saved.job('app')).toEqual((await converted('variables')).job('app'));
});

test.each([
  ['enviroment: {}', 'unknown key (did you mean "environment"?)'],
  ['healthcheck: {intervall: 1s}', '(did you mean "interval"?)'],
  ['healthcheck: {test: x, interval: 10}', 'expected a duration'],
  ['healthcheck: {test: [curl, x]}', 'expected one of CMD, CMD-SHELL, NONE'],
  ['ports: 80:80', 'expected a list'],
  ['ports: ["80:99999"]', 'expected a port from 1 to 65535'],
  ['ports: ["localhost:80:80"]', '"localhost" is not an IP address'],
  ['ports: ["80:81", "80:82"]', 'already leads to port 81'],
  ['ports: [10000-20000]', 'at most 1000 ports'],
  ['environment: [A: b]', 'expected a string'],
  ['volumes: [data:/data]', '"data" is not defined under the top-level key volumes'],
  ['volumes: [./compose.yml:/c]', 'does not exist (did you mean "compose.yaml"?)'],
  ['env_file: missing.env', 'missing.env: no such file'],
  ['depends_on: [apq]', 'service "apq" not found (did you mean "app"?)'],
  ['depends_on: [app]', 'dependency cycle: app -> app'],
  ['extends: app', 'refers to itself'],
  ['labels: &a {x: *a}', 'alias refers to itself'],
  ['command: echo "a', 'unmatched "'],
  [`command: \${TOKEN:?ask the team}`, 'TOKEN has no value: ask the team'],
  [`command: \${TOKEN`, 'no closing brace'],
  ['mem_limit: lots', 'expected a size'],
])('%s is refused with its line', async (line, message) => {
  const result = converted(app(line));
  await expect(result).rejects.toThrow('compose.yaml:4:');
  await expect(result).rejects.toThrow(message);
});

test.each([
  ['cpu_shares: 2', 'services.app.cpu_shares: is not supported'],
  ['command: migrate && serve', 'no shell runs the command'],
  ['command: echo $NOPE', 'NOPE is not set'],
  ['volumes: [./data:/data]', 'pvc/data takes its place'],
  ['volumes: [.:/src]', 'what it writes there is lost'],
  ['ports: ["192.0.2.1:80:80"]', 'only a cluster IP'],
])('%s gives one warning with its line', async (line, message) => {
  const { warnings } = await converted(app(line));
  expect(warnings).toEqual([expect.stringContaining(message)]);
  expect(warnings[0]).toMatch(/^compose.yaml:4: /);
});

test('an error in an env file names the line without showing it', async () => {
  await expect(converted({ ...app(), '.env': 'A="1\n2"\n\nB="hunter2\n' })).rejects.toThrow(
    /\.env:4: the value of B has no closing quote$/,
  );
});

test("dollar signs survive the agent's expansion", async () => {
  const { container } = await converted(
    app('command: [echo, "$$(A) $$$$ $$A"]', 'environment: {A: "$$(A)", B: 1.10}'),
  );
  const { args = [], env = [] } = container('app');
  const seen = [...args, ...env.map(({ value }) => value)].map((text) =>
    withVariables(text, new Map([['A', 'x']])),
  );
  expect(seen).toEqual(['echo', '$(A) $$ $A', '$(A)', '1.10']);
});

describe('networking', () => {
  test('a port on 127.0.0.1 gets no external address', async () => {
    const { service } = await converted('node-dev');
    expect(service('app-published')).toMatchObject({ type: 'LoadBalancer', ports: [{ port: 3000 }] });
    expect(service('app-local')).toMatchObject({ type: 'ClusterIP', ports: [{ port: 9229 }] });
  });

  test('aliases and links are Services', async () => {
    const { names } = await converted('networks');
    expect(names('Service')).toEqual(['mysql', 'db-internal', 'database', 'laravel-test', 'edge']);
  });

  test('an alias of two services leads to the first, with a warning', async () => {
    const { service, warnings } = await converted({
      'compose.yaml': 'services: {a: &a {image: x, hostname: box}, b: *a}',
    });
    expect(service('box').selector).toEqual({ 'gantry.dev/job': 'a' });
    expect(warnings).toEqual([expect.stringContaining('resolves only to the service a')]);
  });

  test('two names that become the same are refused', async () => {
    await expect(
      converted({ 'compose.yaml': 'services: {a_b: {image: x}, a-b: {image: x}}' }),
    ).rejects.toThrow('and so does services.a_b');
  });
});

describe('storage', () => {
  test('a service that writes to a volume stops before its replacement starts', async () => {
    const lines = ['healthcheck: {test: x}', 'deploy: {update_config: {order: start-first}}'];
    expect((await converted(app(...lines))).job('app').update).toEqual({ maxSurge: 1, maxUnavailable: 0 });
    expect((await converted(app(...lines, 'volumes: [/data]'))).job('app').update).toBeUndefined();
  });

  test('volumes that one service mounts together are bound together', async () => {
    const { job, container } = await converted('django');
    expect(job('web').template.spec.volumes?.map(({ name }) => name)).toEqual(['static', 'media']);
    expect(container('web').volumeMounts).toHaveLength(1);
  });

  test('a mounted directory includes what git ignores, and private keys go into a Secret', async () => {
    const { find, names } = await converted({
      ...app('volumes: [./tls:/tls:ro]'),
      'tls/.gitignore': '*',
      'tls/a.pem': 'PRIVATE KEY',
    });
    expect(find('Secret', 'app-files')).toMatchObject({ data: { 'a.pem': btoa('PRIVATE KEY') } });
    expect(names('ConfigMap')).toEqual([]);
  });

  test('the directory of a database is not replaced by a temporary copy', async () => {
    await expect(converted({ ...app('volumes: [./pg:/data]'), 'pg/PG_VERSION': '16' })).rejects.toThrow(
      'holds a database',
    );
  });
});

test.each([
  'env_file: d/a',
  'volumes: [./d/a:/a]',
  'volumes: [./d:/d]',
  'secrets: [a]\nsecrets: {a: {file: d/a}}',
])('with %j, only a changed file changes the template', async (line) => {
  const template = async (content: string) =>
    (await converted({ ...app(line), 'd/a': content })).job('app').template;
  const first = await template('A=1');
  expect(await template('A=1')).toEqual(first);
  expect(await template('A=2')).not.toEqual(first);
});

test('a new image of the app changes its migration, but not its database', async () => {
  const { conversion } = await converted('shop');
  const before = conversion.objects.map(({ object }) => JSON.stringify(object));
  const changed = conversion
    .withImages(new Map([['api', 'api:2']]))
    .filter(({ object }) => !before.includes(JSON.stringify(object)));
  expect(changed.map(({ object }) => object.metadata.name)).toEqual(['migrate', 'api']);
});

test('deploy sets replicas and resources, and a limit reserves nothing', async () => {
  const { job, container } = await converted('swarm');
  expect([job('vote').replicas, job('agent').type]).toEqual([3, 'PerNode']);
  expect(container('vote').resources).toEqual({
    requests: { cpu: '250m', memory: '128Mi' },
    limits: { cpu: '500m', memory: '512Mi', pids: '8192' },
  });
  expect((await converted(app('cpus: 8'))).container('app').resources.requests).toEqual({ cpu: '0' });
});

test('a pasted no-break space before a comment does not make the comment part of a variable', async () => {
  const { container } = await converted({ ...app('environment: [A]'), '.env': 'A=1\u00a0# one' });
  expect(container('app').env).toEqual([{ name: 'A', value: '1' }]);
});

test('a check with pg_isready that names a host stays as it is', async () => {
  const { container } = await converted(app('healthcheck: {test: [CMD, pg_isready, -h, db]}'));
  expect(container('app').startupProbe?.exec?.command).toEqual(['pg_isready', '-h', 'db']);
});

const chain = (length: number, text: (index: number) => string): Record<string, string> =>
  Object.fromEntries(Array.from({ length }, (_, index) => [`d${index}.yaml`, text(index)]));

test.each([
  ['more than 5000 references', 30, (next: string) => `include: [${next}, ${next}]`],
  ['more than 100 levels', 200, (next: string) => `include: [${next}]`],
  ['more than 100 levels', 200, (next: string) => `services: {a: {extends: {file: ${next}, service: a}}}`],
  ['more than 16 MiB', 30, (next: string) => `include: [${next}]\n#${'x'.repeat(1024 ** 2)}`],
])('include and extends are refused at %s', (message, length, text) => {
  const files = chain(length, (index) => text(`d${index + 1}.yaml`));
  const directory = directoryWith({
    ...files,
    [`d${length}.yaml`]: 'services: {a: {image: a}}',
    'compose.yaml': text('d0.yaml'),
  });
  expect(() => projectIn(directory)).toThrow(new RegExp(`d\\d+.yaml:1:.*${message}`));
});
