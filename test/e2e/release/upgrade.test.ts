// @module-tag release
/** Upgrades three servers from the released 0.1.0 to the release archive, while clients use the cluster. */
import { mkdtempSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { gantryVersion } from '../../../api/kinds/version.ts';
import { succeeds } from '../../../lib/succeeds.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import type { SeparateMachine } from '../../kit/world/separate-machine.ts';
import { separateMachines } from '../../kit/world/world.ts';
import { hasHistory, node20, previousArtifacts, previousRelease } from '../previous-release.ts';
import { archiveName, releaseArtifacts } from './artifacts.ts';

const labels = { app: 'web' };
const server = {
  name: 'main',
  command: ['sh', '-c', 'echo hello > /tmp/index.html; exec busybox httpd -f -p 8080 -h /tmp'],
  readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 30 },
};
const backend = { service: { name: 'web', port: { number: 80 } } };
const items = [
  {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    spec: {
      type: 'PerNode',
      template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers: [server] } },
    },
  },
  { apiVersion: 'v1', kind: 'Service', spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] } },
  { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', spec: { defaultBackend: backend } },
].map((item) => ({ ...item, metadata: { name: 'web' } }));

const programsOf = (machine: SeparateMachine): string[] =>
  [machine.supervisor, ...Object.values(machine.parts)].map((pid) => readlinkSync(`/proc/${pid}/exe`));

describe('three servers of 0.1.0', { ...needs(root, hasHistory, node20), timeout: 1_200_000 }, () => {
  let servers: [SeparateMachine, SeparateMachine, SeparateMachine];
  let remove: (() => Promise<void>) | undefined;
  let scratch: string;
  let archive: string;
  let previous: string[];

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'gantry-test-archive-'));
    const artifacts = await releaseArtifacts();
    archive = join(artifacts, archiveName);
    previous = await previousRelease();
    const made = await separateMachines('ra1', 'ra2', 'ra3');
    remove = made.remove;
    servers = [made.machines.ra1, made.machines.ra2, made.machines.ra3];
    for (const machine of servers) machine.command = previous;
    const [first, ...others] = servers;
    await first.run('server', '--node-name', first.name);
    for (const machine of others) {
      const [token = ''] =
        /[\w-]+\.[\w-]+\.[\w-]+/.exec((await first.gantry('token', 'create', '--server')).stdout) ?? [];
      await machine.run('join', first.address, '--server', '--token', token, '--node-name', machine.name);
    }
    await first.apply({ apiVersion: 'v1', kind: 'List', items });
    await execa('sh', [join(artifacts, 'install.sh'), '--prefix', scratch]);
    for (const machine of servers) machine.command = [join(scratch, 'bin/gantry')];
  }, 1_800_000);
  afterAll(async () => {
    await remove?.();
    rmSync(scratch, { recursive: true, force: true });
  }, 300_000);

  const tasks = async (): Promise<string> => {
    const row =
      '{.metadata.uid} {.status.containerStatuses[*].pid} {.status.containerStatuses[*].restartCount}';
    return (
      await servers[0].gantry('get', 'tasks', '-A', '-o', `jsonpath={range .items[*]}${row}{"\\n"}{end}`)
    ).stdout;
  };
  const page = (from: SeparateMachine, to: SeparateMachine) =>
    from.ask(`http://${to.address}/`, '--max-time', '30');

  it('upgrade to the archive under load, and restart no task', async () => {
    const [first, second] = servers;
    for (const machine of servers)
      await eventuallyPasses(async () => expect(await page(second, machine)).toBe('hello'));
    const before = await tasks();
    expect(before.trim().split('\n')).toHaveLength(6);

    let [isUpgrading, refused] = [true, 0];
    const [pages, written] = [[] as (string | undefined)[], [] as string[]];
    const requests = async (): Promise<void> => {
      while (isUpgrading) pages.push(await page(second, servers[pages.length % 3]!));
    };
    const writes = async (): Promise<void> => {
      for (let at = 0; isUpgrading; at++) {
        const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: `load-${at}` } };
        if (await succeeds(first.apply(object))) written.push(`configmap/load-${at}`);
        else refused++;
      }
    };
    const load = Promise.all([requests(), writes()]);
    const { stdout, stderr } = await first.run('upgrade', '--to', archive).finally(() => {
      isUpgrading = false;
      return load;
    });

    console.log(
      `during the upgrade: ${pages.length} requests, ${written.length} writes, ${refused} failed writes`,
    );
    expect(stderr).toBe('');
    expect(stdout).toMatch(/ \(0\.2\.0\)\n[\s\S]*ra1 runs .*\nra2 runs .*\nra3 runs .*\nall machines run/);
    expect(stdout).toContain(`all machines run ${gantryVersion}`);
    expect(await tasks()).toBe(before);
    expect(new Set(pages)).toEqual(new Set(['hello']));
    expect(written.length).toBeGreaterThan(10);
    const stored = (await first.gantry('get', 'configmaps', '-o', 'name')).stdout.split('\n');
    expect(stored).toEqual(expect.arrayContaining(written));
    for (const machine of servers)
      for (const program of programsOf(machine))
        expect(program).toMatch(new RegExp(`releases/${gantryVersion}\\+\\w+/dist/engines/bin/(node|etcd)$`));
  });

  it('have nothing to do when the command runs again', async () => {
    const before = servers.map(({ parts }) => parts);
    expect((await servers[0].run('upgrade')).stdout).toMatch(/^all machines run/);
    expect(servers.map(({ parts }) => parts)).toEqual(before);
  });

  it('replace the tasks of the earlier runtime with those of their own', async () => {
    const [first, second] = servers;
    await first.gantry('exec', 'job/web', '--', 'true');
    await first.gantry('rollout', 'restart', 'job/web');
    await first.gantry('rollout', 'status', 'job/web', '--timeout', '100s');
    expect(await page(second, first)).toBe('hello');
    const runtimes = 'jsonpath={.items[*].status.nodeInfo.containerRuntimeVersion}';
    expect((await first.gantry('get', 'nodes', '-o', runtimes)).stdout).toMatch(
      /^(runc:\/\/1\.4\.\d+ ?){3}$/,
    );
  });

  it('refuse to go back by two minor versions', async () => {
    const before = servers.map(({ parts }) => parts);
    await expect(
      servers[0].run('upgrade', '--force', '--to', join(previous[1]!, '../../..')),
    ).rejects.toThrow('at most two minor versions up, or one down');
    expect(servers.map(({ parts }) => parts)).toEqual(before);
  });
});

it('the command of 0.1.0 upgrades to the archive of 0.2.0, and the current command then switches the engines', {
  ...needs(root, hasHistory, node20),
  timeout: 1_800_000,
}, async ({ onTestFinished }) => {
  const artifacts = await releaseArtifacts();
  const previous = join(await previousArtifacts(), archiveName.replace(gantryVersion, '0.2.0'));
  const { machines, remove } = await separateMachines('ra4');
  onTestFinished(remove, 300_000);
  const machine = machines.ra4;
  machine.command = await previousRelease();
  await machine.run('server', '--node-name', machine.name);
  expect((await machine.run('upgrade', '--to', previous)).stdout).toContain('all machines run 0.2.0');
  expect(programsOf(machine).join()).not.toContain('engines');

  await execa('sh', [join(artifacts, 'install.sh'), '--prefix', machine.directory]);
  machine.command = [join(machine.directory, 'bin/gantry')];
  expect((await machine.run('upgrade')).stdout).toContain(`ra4 runs ${gantryVersion}`);
  for (const program of programsOf(machine)) expect(program).toContain('/dist/engines/bin/');
  await machine.gantry('doctor', '--test');
});
