// @module-tag ci
/** Tests the lifecycle of a multi-machine cluster: server, join, remove and leave. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { apiAccessPath } from '../../api/kinds/names.ts';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import type { Diagnosis } from '../../cluster/doctor/commands.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';

let first: SeparateMachine;
let second: SeparateMachine;
/** A machine on the same link that is not part of the cluster. */
let visitor: SeparateMachine;
let remove: (() => Promise<void>) | undefined;
let token = '';
/** Nothing listens here, so the tests fail if traffic inside the cluster uses the proxy. */
const proxy = 'http://anna:secret@127.0.0.1:3128';

const job = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'everywhere' },
  spec: {
    type: 'PerNode',
    template: {
      spec: {
        terminationGracePeriodSeconds: 1,
        containers: [{ name: 'main', command: ['sh', '-c', 'echo here; sleep 1000'] }],
      },
    },
  },
};

beforeAll(async () => {
  const made = await separateMachines('first', 'second', 'visitor');
  ({ first, second, visitor } = made.machines);
  remove = made.remove;
  for (const machine of [first, second]) machine.variables = { https_proxy: proxy, http_proxy: proxy };
  const { stdout } = await first.run('server', '--node-name', 'n1');
  [, token = ''] = /--token (\S+)/.exec(stdout) ?? [];
  const file = `${second.directory}/token`;
  writeFileSync(file, `${token}\n`);
  await second.run('join', first.address, '--token-file', file, '--node-name', 'n2');
  for (const machine of [first, second]) machine.variables = {};
});
afterAll(() => remove?.());

it('server and join create a cluster that runs tasks and serves their logs on both machines', async () => {
  await first.apply(job);
  const { stdout: tasks } = await first.gantry('get', 'tasks', '-o', 'wide');
  expect(tasks).toMatch(/everywhere-0-0 .* n1 [\s\S]*everywhere-1-0 .* n2 /);
  expect((await first.gantry('logs', 'task/everywhere-1-0')).stdout).toBe('here');
});

it('the proxy variables of server and join reach the components that connect out, but not etcd or tasks', async () => {
  const hasProxy = (pid: number): boolean => readFileSync(`/proc/${pid}/environ`, 'utf8').includes(proxy);
  const names = Object.entries({ ...first.parts, ...second.parts }).flatMap(([name, pid]) =>
    hasProxy(pid) ? [name] : [],
  );
  expect(names.sort()).toEqual(['apiserver', 'controllers', 'dashboard', 'node-n1', 'node-n2']);
  const { stdout } = await first.gantry('exec', 'task/everywhere-1-0', '--', 'env');
  expect(stdout).toContain('GANTRY_TASK_NAME');
  expect(stdout).not.toMatch(/proxy/i);
});

it("a server serves the dashboard to other machines, with the viewer's permissions", async () => {
  await first.kubectl('create', 'serviceaccount', 'looks');
  await first.kubectl(
    'create',
    'rolebinding',
    'looks',
    '--clusterrole=view',
    '--serviceaccount=default:looks',
  );
  const bearer = ['--oauth2-bearer', await first.kubectl('create', 'token', 'looks')];
  const server = `https://${first.address}:6443`;
  const trust = ['--cacert', `${first.directory}/config/pki/ca.crt`, '--max-time', '30'];
  const log = `${server}/ui/apis/gantry.dev/v1/namespaces/default/tasks/everywhere-1-0/log`;
  await eventuallyPasses(async () =>
    expect(await visitor.ask(`${server}/ui/`, ...trust)).toContain('<title>Gantry'),
  );
  expect(await visitor.ask(log, ...trust)).toContain('Unauthorized');
  expect(await visitor.ask(log, ...trust, ...bearer)).toBe('here');
});

it('running server or join again does not restart healthy components', async () => {
  const before = [first.parts, second.parts];
  await first.run('server');
  await second.run('join');
  expect([first.parts, second.parts]).toEqual(before);
});

it('doctor finds no failure on a server, on a node, or in their cluster', async () => {
  const [server, node] = await Promise.all([first.run('doctor', '-o', 'json'), second.run('doctor')]);
  const { host, cluster }: Diagnosis = JSON.parse(server.stdout);
  for (const check of ['programs', 'ports', 'ranges', 'clock', 'cgroups', 'limits', 'components'])
    expect(host).toContainEqual(expect.objectContaining({ check, status: 'ok' }));
  expect(cluster?.filter(({ status }) => status !== 'ok')).toEqual([]);
  for (const check of ['ports', 'limits']) expect(cluster).toContainEqual(expect.objectContaining({ check }));
  expect(node.stdout).toMatch(/^components +ok +running: supervisor, node-n2$/m);
});

it('server refuses a range that contains the machine, before it writes anything', async () => {
  await expect(visitor.run('server', '--service-cidr', '198.51.100.0/24')).rejects.toThrow(
    `[ranges] the Service range 198.51.100.0/24 contains ${visitor.address}, the address of eth0`,
  );
  expect(visitor.traces()).toEqual([]);
});

it('a load balancer address fails over when the machine that announces it is lost', async () => {
  await first.run('server', '--load-balancer-addresses', '198.51.100.200');
  const excluded = 'node.kubernetes.io/exclude-from-external-load-balancers';
  await first.gantry('label', 'node/n1', `${excluded}=true`);
  // A server that responds with its task name and the client's address.
  const script = `mkdir -p /tmp/www/cgi-bin && cd /tmp/www && printf '#!/bin/sh\necho; echo "$GANTRY_TASK_NAME $REMOTE_ADDR"' >cgi-bin/who &&
    chmod +x cgi-bin/who && exec busybox httpd -f -p 8080`;
  const containers = [{ name: 'main', command: ['sh', '-c', script], ports: [{ containerPort: 8080 }] }];
  const template = {
    metadata: { labels: { app: 'door' } },
    spec: { terminationGracePeriodSeconds: 0, containers },
  };
  const ports = [{ port: 80, targetPort: 8080 }];
  const spec = { type: 'LoadBalancer', externalTrafficPolicy: 'Local', selector: { app: 'door' }, ports };
  await first.apply({
    apiVersion: 'v1',
    kind: 'List',
    items: [
      { ...job, metadata: { name: 'door' }, spec: { type: 'PerNode', template } },
      { apiVersion: 'v1', kind: 'Service', metadata: { name: 'door' }, spec },
    ],
  });
  const ask = () => visitor.ask('http://198.51.100.200/cgi-bin/who');
  await eventuallyPasses(async () => expect(await ask()).toMatch(/^door-1-0 .*198\.51\.100\.12/));
  await first.gantry('label', 'node/n1', `${excluded}-`);
  await second.kill();
  await second.plug('down');
  await eventuallyPasses(async () => expect(await ask()).toMatch(/^door-0-0 .*198\.51\.100\.12/));
  await second.plug('up');
  await second.run('join');
});

it('a machine cannot join with the name of a running node', async () => {
  const { exitCode, stderr } = await visitor.tryGantry(
    'join',
    ...['config', 'data', 'run'].flatMap((kind) => [`--${kind}-dir`, `${visitor.directory}/other/${kind}`]),
    first.address,
    '--token',
    token,
    '--node-name',
    'n2',
  );
  expect([exitCode, stderr]).toEqual([
    1,
    expect.stringContaining('node n2 already exists and its agent is running'),
  ]);
});

it("join refuses another cluster's token, and leave refuses to destroy the only server", async () => {
  const foreign = token.replace(/[^.]+$/, 'A'.repeat(43));
  await expect(second.run('join', first.address, '--token', foreign)).rejects.toThrow(
    'the token is for a different cluster',
  );
  await expect(first.run('leave')).rejects.toThrow('is the only server');
  expect((await first.gantry('get', 'nodes', '-o', 'name')).stdout).toBe('node/n1\nnode/n2');
});

it('a removed node can rejoin only with a token', { tags: ['release'] }, async () => {
  await first.gantry('remove', 'node/n2');
  await expect(second.run('join')).rejects.toThrow('join again with a new token');
  await second.run('join', first.address, '--token', token);
  expect((await first.gantry('get', 'node', 'n2')).stdout).toContain('Ready');
});

it('the CA and the service account keys are rotated while tasks keep running', async () => {
  const spec = { ...job.spec.template.spec, serviceAccountName: 'looks' };
  await first.apply({ ...job, metadata: { name: 'caller' }, spec: { type: 'PerNode', template: { spec } } });
  const columns = 'custom-columns=:.metadata.uid,:.status.containerStatuses[0].state.running.startedAt';
  const containers = () => first.kubectl('get', 'pods', '-l', 'gantry.dev/job=caller', '-o', columns);
  const inTask = async (script: string) =>
    (await first.gantry('exec', 'task/caller-1-0', '--', 'sh', '-c', `cd ${apiAccessPath}; ${script}`))
      .stdout;
  const [running, oldCa, oldToken] = [
    await containers(),
    await inTask('cat ca.crt'),
    await inTask('cat token'),
  ];
  expect(running).toMatch(/Z\n.*Z$/);
  const [oldCaFile, oldAdmin] = [`${first.directory}/old.crt`, `${first.directory}/old.kubeconfig`];
  writeFileSync(oldCaFile, oldCa);
  copyFileSync(`${first.directory}/config/admin.kubeconfig`, oldAdmin);

  await first.gantry('certificate', 'rotate-ca');
  await first.gantry('--kubeconfig', oldAdmin, 'get', 'nodes');
  await first.gantry('certificate', 'rotate-ca', '--finish');
  await first.gantry('certificate', 'rotate-sa-key', '--grace', '1s');

  const refused = await first.tryGantry('--kubeconfig', oldAdmin, 'get', 'nodes');
  expect(refused.stderr).toContain("was not signed by this cluster's CA");
  const newCa = readFileSync(`${first.directory}/config/pki/ca.crt`, 'utf8').trim();
  expect(newCa).not.toContain(oldCa);
  // A client that has only the old ca.crt still verifies the server.
  const askWith = (bearer: string) =>
    visitor.ask(
      `https://${first.address}:6443/api`,
      '--cacert',
      oldCaFile,
      '--oauth2-bearer',
      bearer,
      '-m',
      '30',
    );
  await eventuallyPasses(async () => {
    expect(await inTask('cat ca.crt')).toBe(newCa);
    expect(await askWith(await inTask('cat token'))).toContain('APIVersions');
  });
  expect(await askWith(oldToken)).toContain('Unauthorized');
  expect(await containers()).toBe(running);
});

it('a revoked admin.kubeconfig is rejected by the API server and by agents, and can be renewed', async () => {
  const { clientCertificate = '', clientKey = '' } = await loadConfigFile(`${first.directory}/kubeconfig`);
  const leaked = `${first.directory}/leaked.pem`;
  writeFileSync(leaked, `${clientCertificate}\n${clientKey}`);
  const flags = ['--cacert', `${first.directory}/config/pki/ca.crt`, '--cert', leaked, '-m', '30'];
  const askAgent = () => visitor.ask(`https://${second.address}:10250/healthz`, ...flags);
  expect(await askAgent()).toBe('ok');
  await first.gantry('certificate', 'revoke', '--user', 'gantry-admin', '--force');
  expect((await first.tryGantry('get', 'nodes')).stderr).toContain('was revoked');
  await eventuallyPasses(async () => expect(await askAgent()).toContain('was revoked'));
  await first.gantry('certificate', 'renew-admin', '--config-dir', `${first.directory}/config`);
  await first.gantry('get', 'nodes');
});

it('an image that is built on the server runs on the other machine', async () => {
  const context = `${first.directory}/app`;
  mkdirSync(context);
  copyFileSync('/bin/busybox', `${context}/busybox`);
  writeFileSync(`${context}/Dockerfile`, 'FROM scratch\nCOPY busybox /\nCMD ["/busybox", "echo", "built"]\n');
  // Keep the builder off the machine that is to fetch the image.
  await first.kubectl('cordon', 'n2');
  first.variables = { https_proxy: proxy, XDG_CACHE_HOME: `${first.directory}/cache` };
  await first.gantry('build', '-t', 'shop:1', context);
  first.variables = {};
  await first.kubectl('uncordon', 'n2');
  const spec = {
    nodeSelector: { 'kubernetes.io/hostname': 'n2' },
    containers: [{ name: 'main', image: 'shop:1', imagePullPolicy: 'Never' }],
  };
  await first.apply({ ...job, metadata: { name: 'shop' }, spec: { type: 'Batch', template: { spec } } });
  await eventuallyPasses(async () =>
    expect((await first.gantry('logs', 'task/shop-0-0')).stdout).toBe('built'),
  );
});

it('running join again applies a new address and new agent flags', { tags: ['release'] }, async () => {
  await second.changeAddress(44);
  const zone = 'topology.kubernetes.io/zone';
  await second.run('join', '--address', second.address, '--agent-flag', `labels=${zone}=b`);
  const { metadata, status } = JSON.parse((await first.gantry('get', 'node', 'n2', '-o', 'json')).stdout);
  expect(metadata.labels).toMatchObject({ [zone]: 'b' });
  expect(status.addresses).toContainEqual({ type: 'InternalIP', address: second.address });
});

it('a machine that leaves deletes its node and all of its state', async () => {
  // The registry may be copying the built image to a volume on this machine, which `leave` would keep.
  await second.run('leave', '--delete-volumes');
  expect(second.traces()).toEqual([]);
  expect((await first.gantry('get', 'nodes', '-o', 'name')).stdout).toBe('node/n1');
});
