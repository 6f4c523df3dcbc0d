// @module-tag ci
import { afterAll, beforeAll, expect, test } from 'vitest';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Namespace, PersistentVolumeClaim, Task } from '../../api/kinds/resources.ts';
import { corpus, corpusPath, directoryWith, writeFiles } from '../operations/compose/projects.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

const shop = `services:
  web: {image: "web:1", ports: ["80:80"], depends_on: [db], env_file: web.env}
  db: {image: "db:1", volumes: ["data:/data"]}
volumes: {data: }
`;

/** Applies the project in a new namespace, and returns a way to run more commands on it. */
async function deployed(namespace: string, text = shop) {
  const directory = directoryWith({ 'compose.yaml': text, 'web.env': 'A=1' });
  const run = (command: string) => line.gantry(`${command} -f ${directory}/compose.yaml -n ${namespace}`);
  expect(await run('apply')).toMatchObject({ code: 0, err: '' });
  return { run, directory, edit: (changed: string) => writeFiles(directory, { 'compose.yaml': changed }) };
}

test.each(corpus)(
  'the converted project %s applies as it is, and a second apply changes nothing',
  async (name) => {
    const variables = name === 'secrets' ? ` --env-file ${directoryWith({ env: 'USER=alice' })}/env` : '';
    const { out: stdin } = await line.gantry(`convert ${corpusPath(name)}${variables}`);
    await line.cluster.client.create(Namespace, { metadata: { name } });
    expect(await line.gantry(`apply -n ${name} -f -`, { stdin })).toMatchObject({ code: 0, err: '' });
    expect((await line.gantry(`apply -n ${name} -f -`, { stdin })).out).toMatch(/^(\S+ unchanged\n)+$/);
  },
);

test('diff, plan and dry runs neither build nor write', async () => {
  const run = (command: string) => line.gantry(`${command} -f ${corpusPath('shop')} -n preview`);
  for (const command of ['diff', 'apply --dry-run=server', 'create --dry-run=client'])
    expect(await run(command)).toMatchObject({
      out: expect.stringContaining('job/api created'),
      err: expect.stringContaining('builds no images'),
    });
  expect((await run('plan')).out).toContain('db');
  expect((await line.gantry('get namespace preview')).code).toBe(1);
});

test('delete keeps the volumes, and a later apply does not shrink them', async () => {
  const { run, edit } = await deployed('kept', shop.replace('data: }', 'data: {x-gantry: {size: 5Gi}}}'));
  expect(await run('diff')).toEqual({ code: 0, out: '', err: '' });
  expect(await run('delete --no-wait --cascade background')).toMatchObject({
    code: 0,
    err: expect.stringContaining('gantry delete pvc data -n kept'),
  });
  // The Secret of the application's release has no label, and is left to the garbage collector.
  expect(
    (await line.gantry('get jobs,services,secrets,pvc -l compose.gantry.dev/project -o name -n kept')).out,
  ).toBe('persistentvolumeclaim/data\n');
  edit(shop);
  expect((await run('apply')).code).toBe(0);
  const claim = await line.cluster.client.get(PersistentVolumeClaim, { namespace: 'kept', name: 'data' });
  expect(claim.spec.resources.requests).toEqual({ storage: '5Gi' });
});

test("a project neither changes nor deletes another project's objects", async () => {
  const { run, edit } = await deployed('two');
  edit('name: blog\nservices:\n  blog: {image: "blog:1"}\n  db: {image: "other:1"}');
  expect(await run('apply')).toEqual({
    code: 1,
    out: '',
    err: expect.stringMatching(/compose.yaml:4:.*belongs to the project "shop"/),
  });
  expect((await run('delete')).out).toBe('');
  const { items } = await line.cluster.client.list(Job, { namespace: 'two' });
  expect(items.map(({ spec }) => spec.template.spec.containers[0]?.image)).toEqual(['db:1', 'web:1']);
});

test('a removed port is closed, and a removed service is reported with a command that deletes it', async () => {
  const { run, edit } = await deployed('removed');
  edit('services: {web: {image: "web:1"}}');
  const { out, err } = await run('apply');
  expect(out).toContain('service/web-published deleted');
  expect(err).toContain('the service db is no longer in the Compose file');
  expect((await line.gantry(`${/gantry (.*)/.exec(err)?.[1]} --no-wait`)).out).toBe(
    'job/db deleted\nservice/db deleted\n',
  );
});

test('the override file counts for a directory, and is mentioned for a file', async () => {
  const { run, directory } = await deployed('overridden');
  writeFiles(directory, { 'compose.override.yaml': 'services: {web: {scale: 2}}' });
  expect(await run('diff')).toMatchObject({
    code: 0,
    err: expect.stringContaining('override.yaml is not read'),
  });
  expect((await line.gantry(`diff -n overridden -f ${directory}`)).out).toContain('spec.replicas: 1 → 2');
});

test("an error of the API server points at the Compose file's line", async () => {
  const stdin = 'services:\n  app:\n    image: a\n    working_dir: src\n';
  expect((await line.gantry('apply -f -', { stdin })).err).toMatch(/stdin:4:5: .*absolute path/);
});

test('a new file in a bind-mounted directory does not detach its claim', async () => {
  const { run, edit, directory } = await deployed('bound');
  edit(shop.replace('data:/data', './state:/data'));
  expect((await run('apply')).code).toBe(0);
  expect((await run('apply')).code).toBe(0);
  writeFiles(directory, { 'state/notes.txt': 'new' });
  expect(await run('apply')).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringContaining('would replace the volume pvc/state'),
  });
  edit(shop.replaceAll('data:', 'state:'));
  expect((await run('apply')).code).toBe(0);
});

test('a directory that has its own claim keeps it when the directory above it is mounted too', async () => {
  const { run, edit } = await deployed('nested');
  edit(shop.replace('data:/data', './files/uploads:/uploads'));
  expect((await run('apply')).code).toBe(0);
  edit(shop.replace('data:/data', './files:/files", "./files/uploads:/uploads'));
  expect((await run('apply')).code).toBe(0);
  const { spec } = await line.cluster.client.get(Job, { namespace: 'nested', name: 'db' });
  expect(
    spec.template.spec.containers[0]?.volumeMounts?.map(({ name, mountPath }) => `${name} ${mountPath}`),
  ).toEqual(['files /files', 'files-uploads /uploads', 'files-uploads /files/uploads']);
});

test('a renamed service is refused while the old one can write to its volume', async () => {
  const { run, edit } = await deployed('renamed');
  edit(shop.replace('[db]', '[database]').replace('  db:', '  database:'));
  const refusal = { code: 1, out: '', err: expect.stringMatching(/compose.yaml:3:.*db.* pvc\/data/) };
  const refused = await run('apply');
  expect(refused).toMatchObject(refusal);
  expect((await run('diff')).err).toBe(refused.err);
  const { client } = line.cluster;
  const { spec } = (await client.get(Job, { namespace: 'renamed', name: 'db' })).spec.template;
  const key = { namespace: 'renamed', name: 'stopping' };
  await client.create(Task, {
    metadata: { ...key, labels: { [jobNameLabel]: 'db' }, finalizers: ['example.com/hold'] },
    spec,
  });
  await client.delete(Task, key);
  expect(
    (await line.gantry(`${/gantry (.*)/.exec(refused.err)?.[1]} --no-wait --cascade background`)).code,
  ).toBe(0);
  expect(await run('apply')).toMatchObject(refusal);
  await client.patch(Task, key, { type: 'merge', body: { metadata: { finalizers: null } } });
  expect(await run('apply')).toMatchObject({ code: 0, out: expect.stringContaining('job/database created') });
});

test('a service that already shared a volume, or only reads it, is not a second writer', async () => {
  const shared = shop.replace('env_file: web.env', 'volumes: ["data:/files"]');
  const { run, edit } = await deployed('sharing', shared);
  edit(`services:
  db: {image: "db:1", volumes: ["data:/data"]}
  reader: {image: "web:1", volumes: ["data:/files:ro"]}
volumes: {data: }`);
  expect((await run('apply')).code).toBe(0);
});

test('a renamed volume gives a warning that names the claim with the data', async () => {
  const { run, edit } = await deployed('moved');
  edit(shop.replaceAll('data:', 'state:'));
  expect(await run('apply')).toMatchObject({
    code: 0,
    err: expect.stringMatching(/compose.yaml:3:.*\/data .*pvc\/state.*stays in pvc\/data/),
  });
  expect((await run('apply')).err).toBe('');
});

test('removing hosts and backup from x-gantry deletes their objects, and so does deleting the project', async () => {
  const text = shop
    .replace('env_file: web.env', 'x-gantry: {hosts: [shop.example.com]}')
    .replace('image: "db:1"', 'image: "db:1", x-gantry: {backup: {schedule: "@daily"}}');
  const { run, edit } = await deployed('extended', text);
  edit(shop);
  expect((await run('apply')).out).toContain('ingress/web deleted\nvolumebackupschedule/db deleted\n');
  edit(text);
  await run('apply');
  await run('delete --no-wait --cascade background');
  expect((await line.gantry('get ingress,volumebackupschedules -o name -n extended')).out).toBe('');
});

test('a Batch job whose service becomes long-running is replaced', async () => {
  const { run, edit } = await deployed(
    'retyped',
    'services: {seed: {image: "a:1", deploy: {mode: replicated-job}}}',
  );
  edit('services: {seed: {image: "a:1"}}');
  expect(await run('apply')).toMatchObject({ code: 0, out: expect.stringContaining('job/seed replaced') });
});

test('a service that moves into the network of another loses its own job', async () => {
  const { run, edit } = await deployed('joined', 'services: {vpn: {image: "a:1"}, client: {image: "b:1"}}');
  edit('services: {vpn: {image: "a:1"}, client: {image: "b:1", network_mode: "service:vpn"}}');
  expect((await run('apply')).out).toContain('job/client deleted');
});

test('the API server accepts a range of several hundred ports', async () => {
  await deployed(
    'ranges',
    'services: {turn: {image: "a:1", ports: ["3478:3478", "49160-49900:49160-49900/udp"]}}',
  );
});
