// @module-tag ci
/** Runs the commands of the manual installation page, all on the local machine. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa, type ResultPromise } from 'execa';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Job, Node } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { root, textOf } from '../structure/source-tree.ts';

const lines = textOf('docs/operations/manual-installation.md').replaceAll('\\\n', '').split('\n');
const certificates = lines.find((line) => line.startsWith('sh docs/examples/certificates.sh')) ?? '';
const processes = lines.filter((line) => line.startsWith('node dist/'));

const directory = mkdtempSync(join(tmpdir(), 'gantry-machines-'));
const running: ResultPromise[] = [];
let client: HttpClient;

/** Rewrites a command from the page to run locally, on free ports and without root. */
function localizeCommand(command: string, [apiPort, agentPort]: readonly number[]): string {
  const isAgent = command.includes('nodeagent');
  const flags = isAgent ? '--driver unconfined --dns-port 0 --service-proxy none' : '';
  return `${command} ${command.includes('api/server') ? `--port ${apiPort}` : flags}`
    .replaceAll('/etc/gantry', join(directory, isAgent ? 'nodes/n1' : 'server'))
    .replaceAll(/10\.0\.0\.1\d/g, '127.0.0.1')
    .replace('etcd://127.0.0.1:2379', 'memory')
    .replace(':6443', `:${apiPort}`)
    .replace('/run/gantry-dashboard', join(directory, 'dashboard'))
    .replace('10250', String(agentPort))
    .replace(/\/(var\/lib|run)\/gantry/g, (path) => join(directory, path))
    .replace('node dist/', `${process.execPath} ${root}/dist/`);
}

beforeAll(async () => {
  const ports = await freePorts(2);
  const make = localizeCommand(certificates, ports).replace('docs/examples', join(root, 'docs/examples'));
  await execa('sh', ['-c', make], { cwd: directory });
  for (const file of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.kubeconfig')) continue;
    const path = join(directory, file);
    writeFileSync(path, readFileSync(path, 'utf8').replace(':6443', `:${ports[0]}`));
  }
  for (const command of processes) {
    const [program = '', ...args] = localizeCommand(command, ports).trim().split(/\s+/);
    running.push(execa(program, args, { reject: false, cwd: directory }));
  }
  client = connect(await loadClusterConfig([join(directory, 'admin/admin.kubeconfig')]));
});

afterAll(async () => {
  client.close();
  for (const child of running) child.kill('SIGTERM');
  await Promise.all(running);
  rmSync(directory, { recursive: true, force: true });
});

it('the commands of the manual installation start a cluster that runs a job', async () => {
  expect(processes).toHaveLength(5);
  await eventually('node n1 is ready', async () =>
    isConditionTrue((await client.get(Node, { name: 'n1' })).status.conditions, 'Ready'),
  );
  const metadata = { namespace: 'default', name: 'first' };
  const tolerations = [{ operator: 'Exists' as const }];
  const template = { spec: { tolerations, containers: [{ name: 'main', command: ['true'] }] } };
  await client.create(Job, { metadata, spec: { type: 'Batch', template } });
  await eventually('the job is complete', async () =>
    isConditionTrue((await client.get(Job, metadata)).status.conditions, 'Complete'),
  );
});

it('the API server of that cluster serves the dashboard', async () => {
  await eventually('the dashboard answers', async () => Array.isArray(await client.raw('/ui/login')));
});
