// @module-tag ci
/** Tests `gantry upgrade` on separate machines, from the released 0.1.0 to this checkout, and to broken builds. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { replicatedAnnotation } from '../../api/kinds/images/registry-names.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { eventually } from '../kit/eventually.ts';
import { needs } from '../kit/prerequisites.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';
import { root } from '../structure/source-tree.ts';
import { checkoutCommand } from './built-command.ts';
import { registryOf } from './machine-registry.ts';
import { hasHistory, node20, previousRelease } from './previous-release.ts';
import { copyBuildAs } from './renamed-build.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-test-release-'));
let server: SeparateMachine;
let node: SeparateMachine;
let remove: (() => Promise<void>) | undefined;

let current: string;

beforeAll(async () => {
  const made = await separateMachines('up1', 'up2');
  ({ up1: server, up2: node } = made.machines);
  remove = made.remove;
  // release/upgrade.test.ts covers builds with engines.
  server.command = node.command =
    hasHistory.isMet && node20.isMet ? await previousRelease() : checkoutCommand();
  const { stdout } = await server.run('server', '--node-name', 'up1');
  const [, token = ''] = /--token (\S+)/.exec(stdout) ?? [];
  await node.run('join', server.address, '--token', token, '--node-name', 'up2');
  server.command = node.command = checkoutCommand();
  [, current = ''] = /\+(\w+)/.exec((await server.gantry('version', '--client')).stdout) ?? [];
}, 600_000);
afterAll(async () => {
  await remove?.();
  rmSync(scratch, { recursive: true, force: true });
});

const versions = async (): Promise<string[]> => {
  const { stdout } = await server.gantry(
    'get',
    'nodes',
    '-o',
    'jsonpath={.items[*].status.nodeInfo.kubeletVersion}',
  );
  return stdout.split(' ').map((version) => version.replace(/.*\+/, ''));
};

it(
  'an upgrade moves all machines to the new build while tasks keep running',
  needs(hasHistory, node20),
  async () => {
    const container = { name: 'main', command: ['sh', '-c', 'echo $$; sleep 1000'] };
    await server.apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name: 'everywhere' },
      spec: {
        type: 'PerNode',
        template: { spec: { terminationGracePeriodSeconds: 1, containers: [container] } },
      },
    });
    const tasks = async (): Promise<string> => (await server.gantry('get', 'tasks', '-o', 'json')).stdout;
    const pids = async (): Promise<number[]> =>
      [...(await tasks()).matchAll(/"pid": (\d+)/g)].map(([, pid]) => Number(pid));
    const before = await pids();
    expect(before).toHaveLength(2);
    expect((await server.run('upgrade', '--dry-run')).stdout).toMatch(/2 machines would get .* \(dry run\)$/);
    expect(await versions()).not.toContain(current);
    const registry = await registryOf(server);
    const digest = await registry.push('old:1');
    const supervisors = [server.supervisor, node.supervisor];
    const { stdout, stderr } = await server.run('upgrade', '--to', root);
    expect(stderr).not.toContain('cannot check');
    expect(stdout).toMatch(/ \(0\.2\.0\)\n[\s\S]*up1 runs .*\nup2 runs .*\nall machines run/);
    expect(await versions()).toEqual([current, current]);
    expect((await server.gantry('version')).stdout).toContain(`.${current} (commit `);
    expect(await pids()).toEqual(before);
    // The stored image opens whole, also from the copy that the new release makes on the other node.
    expect(await registry.pull('old:1')).toBe(digest);
    await eventually('the image has a second copy', async () =>
      (await server.kubectl('get', 'pvc/image-registry', '-n', 'kube-system', '-o', 'json')).includes(
        `"${replicatedAnnotation}": "true"`,
      ),
    );
    await server.kubectl('scale', 'gj/image-registry', '-n', 'kube-system', '--replicas=0');
    await server.kubectl(
      'wait',
      'tasks',
      '-n',
      'kube-system',
      '-l',
      `${jobNameLabel}=image-registry`,
      '--for=delete',
      '--timeout=180s',
    );
    expect(await registry.pull('old:1')).toBe(digest);
    for (const [at, machine] of [server, node].entries()) {
      expect(machine.supervisor).not.toBe(supervisors[at]);
      expect(readFileSync(`/proc/${machine.supervisor}/cmdline`, 'utf8')).toContain(`${current}/dist`);
    }
  },
);

it('a build that lacks a field of a stored object is refused', { tags: ['release'] }, async () => {
  const older = copyBuildAs('ddddddd', scratch);
  const chunks = join(older, 'dist/chunks');
  for (const file of readdirSync(chunks).map((name) => join(chunks, name)))
    writeFileSync(file, readFileSync(file, 'utf8').replace(/\bapproval: optional/, 'other: optional'));
  await server.apply({
    apiVersion: 'gantry.dev/v1',
    kind: 'Workflow',
    metadata: { name: 'gated' },
    spec: { steps: [{ name: 'ask', approval: {} }] },
  });
  await expect(server.run('upgrade', '--to', older)).rejects.toThrow(
    /lacks features that these objects use:\s+Workflow default\/gated: spec.steps\[0\].approval\s+No machine was changed/,
  );
  expect(await versions()).toEqual([current, current]);
});

it('an upgrade to a broken build is rolled back', { tags: ['release'] }, async () => {
  const broken = copyBuildAs('bbbbbbb', scratch);
  writeFileSync(join(broken, 'dist/nodeagent/main.js'), "throw new Error('not today');\n");
  const failed = server.run('upgrade', '--to', broken);
  await expect(failed).rejects.toThrow(/up1 rolled back to the previous build[\s\S]*not today/);
  await eventually('both run the build before', async () =>
    (await versions()).every((build) => build === current),
  );
  await server.gantry('wait', 'node', '--all', '--for=condition=Ready', '--timeout=180s');
  await expect(server.run('upgrade', '--to', scratch)).rejects.toThrow('there is no build of Gantry in');
});
