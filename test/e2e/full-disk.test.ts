// @module-tag release
/** Fills the disk that holds the registry and a build cache. Each test continues from the one before it. */
import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cacheClaimName, imageRegistry } from '../../api/kinds/images/registry-names.ts';
import { Node, PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { almostFullCondition } from '../../api/kinds/storage/volume-size.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { eventually } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { writeFiles } from '../operations/compose/projects.ts';
import { commandInProcess } from './command-in-process.ts';
import { type CommandResult, LocalCluster } from './local-cluster.ts';

describe('a full disk', needs(root, program('buildah'), program('busybox'), program('mkfs.xfs')), () => {
  const cluster = new LocalCluster('full-disk');
  const path = (name: string): string => join(cluster.directory, name);
  let client: HttpClient;
  let disk = '';

  function build(builder: string, name: string, script: string): Promise<CommandResult> {
    const run = JSON.stringify(['/busybox', 'sh', '-c', script]);
    writeFiles(path('context'), { Dockerfile: `FROM scratch\nCOPY busybox /\nRUN ${run}` });
    const env = { ...cluster.environment, GANTRY_BUILDER: builder, XDG_CACHE_HOME: path('cache') };
    return commandInProcess(['build', '-t', name, path('context')], { env, timeoutMs: 180_000 });
  }

  const isRegistryFull = async (): Promise<boolean> =>
    isConditionTrue(
      (await client.get(PersistentVolumeClaim, imageRegistry)).status.conditions,
      almostFullCondition,
    );

  beforeAll(async () => {
    await cluster.up('--nodes', '1');
    client = connect(await loadClusterConfig([cluster.environment['KUBECONFIG']!]));
    disk = (await client.list(Node)).items[0]!.status.volumeDirectory!;
    for (const directory of [disk, path('context')]) mkdirSync(directory, { recursive: true });
    await execa('cp', [(await execa('which', ['busybox'])).stdout, path('context')]);
    await execa('mkfs.xfs', ['-q', '-d', `file,name=${path('disk')},size=320m`]);
    await execa('mount', ['-o', 'loop', path('disk'), disk]);
    expect(await build('cluster', 'kept', 'echo intact >/text')).toMatchObject({ exitCode: 0 });
  });
  afterAll(async () => {
    client?.close();
    await cluster.remove();
  });

  it('ends the build that fills it, and gets back the space of the cache', async () => {
    const { stderr } = await build('cluster', 'large', '/busybox cat /dev/zero >/large; /busybox sleep 600');
    expect(stderr).toMatch(/evicted .* the build cache has no more room: the disk of node \S+ has less than/);
    const { spec } = await client.get(PersistentVolumeClaim, { namespace: 'default', name: cacheClaimName });
    await eventually('the cache is empty', () => readdirSync(join(disk, spec.volumeName!)).length === 0);
    await eventually('the registry has room', async () => !(await isRegistryFull()));
  });

  it('refuses pushes, and still serves the stored images', async () => {
    await execa('cp', ['--sparse=never', '/dev/zero', join(disk, 'filler')], { reject: false });
    await eventually('the claim reports the shortage', isRegistryFull);
    expect((await build('local', 'refused', 'true')).stderr).toContain(
      "registry's volume is full: the disk of node",
    );
    await cluster.kubectl('run', 'kept', '--image=kept', '--restart=Never', '--', '/busybox', 'cat', '/text');
    await cluster.kubectl('wait', 'pod/kept', '--for=jsonpath={.status.phase}=Succeeded', '--timeout=120s');
    expect((await cluster.kubectl('logs', 'kept')).stdout).toBe('intact');
  });

  it('leaves nothing broken once it has room again, not even links whose rewriting it cut short', async () => {
    const links = (await execa('find', [disk, '-path', '*/sha256/*/link'])).stdout.split('\n');
    const contents = (): string => links.map((link) => readFileSync(link, 'utf8')).join();
    const before = contents();
    for (const link of links) truncateSync(link);
    rmSync(join(disk, 'filler'));
    await eventually('the registry has room', async () => !(await isRegistryFull()));
    await eventually('the links are restored', () => contents() === before);
    expect(await build('cluster', 'next', 'true')).toMatchObject({ exitCode: 0 });
  });
});
