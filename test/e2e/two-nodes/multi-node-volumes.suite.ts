/**
 * Tests a class over a shared directory, and ephemeral and image volumes, on a real cluster. The nodes of a local
 * cluster all see the machine's directories.
 */
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { directoryMarker, directoryProvisioner } from '../../../api/kinds/storage/directory-volume.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { eventually } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { claimOf, podWith } from '../volume-manifests.ts';

export function multiNodeVolumesSuite(cluster: LocalCluster, shared: string): void {
  async function kubectl(...args: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await cluster.kubectl(...args);
    if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
    return stdout;
  }
  async function apply(...items: object[]): Promise<void> {
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    expect(await cluster.gantry(['apply', '-f', '-'], { input })).toMatchObject({ exitCode: 0 });
  }
  const untilReady = (...names: string[]): Promise<string> =>
    kubectl('wait', 'pod', ...names, '--for=condition=Ready', '--timeout=180s');
  const run = (name: string, script: string): Promise<string> =>
    kubectl('exec', name, '--', 'sh', '-c', script);
  const untilShown = (text: string, ...args: string[]): Promise<unknown> =>
    eventually(text, async () => (await cluster.succeed('get', ...args, '-o', 'json')).stdout.includes(text));
  const subdirectories = (): string[] => readdirSync(shared).filter((name) => name !== directoryMarker);
  const files = { persistentVolumeClaim: { claimName: 'files' } };

  it('a directory without the marker file gets no volume', async () => {
    const metadata = { name: 'files' };
    const fields = { provisioner: directoryProvisioner, parameters: { path: shared } };
    await apply(
      { apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata, ...fields },
      claimOf('files', 'files'),
    );
    await untilShown(`${shared} has no file ${directoryMarker}`, 'pvc', 'files');
    expect(subdirectories()).toEqual([]);
    await kubectl('delete', 'pvc', 'files');
  });

  it('tasks on two nodes share a claim, also after an agent has restarted', async () => {
    writeFileSync(join(shared, directoryMarker), '');
    await apply(
      claimOf('files', 'files'),
      podWith('one', files, { node: 'n1' }),
      podWith('two', files, { node: 'n2' }),
    );
    await untilReady('one', 'two');
    await run('one', 'echo hello > /data/greeting');
    signal(cluster.parts.parts['node-n2']!, 'SIGKILL');
    expect(await eventually('the agent is back', () => run('two', 'cat /data/greeting'))).toBe('hello');
    await kubectl('delete', 'pod', 'two');
    expect(readdirSync(join(cluster.directory, 'nodes/n2/volume-uses'))).toEqual([]);
  });

  it('a node that lacks the subdirectory refuses the volume instead of creating it', async () => {
    const path = join(shared, subdirectories()[0]!);
    renameSync(path, `${path}-away`);
    await apply(podWith('three', files, { node: 'n2' }));
    await untilShown('FailedMount', 'pod', 'three');
    expect(existsSync(path)).toBe(false);
    renameSync(`${path}-away`, path);
    await kubectl('delete', 'pod', 'one', 'three');
    expect(readFileSync(join(path, 'greeting'), 'utf8')).toBe('hello\n');
  });

  it('deleting the claim deletes its subdirectory', async () => {
    await kubectl('delete', 'pvc', 'files');
    await eventually('the volume is gone', async () => (await kubectl('get', 'pv')) === '');
    expect(subdirectories()).toEqual([]);
  });

  it('an ephemeral volume is deleted with its pod, and an image volume is read-only', async () => {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Mi' } } };
    await apply(
      podWith('scratch', { ephemeral: { volumeClaimTemplate: { spec } } }),
      podWith('tools', { image: { reference: 'busybox' } }, { subPath: 'bin' }),
    );
    await untilReady('scratch', 'tools');
    expect(await run('scratch', 'echo kept > /data/file; cat /data/file')).toBe('kept');
    expect(await kubectl('get', 'pvc', 'scratch-data', '--no-headers')).toContain('Bound');
    expect(await run('tools', '/data/busybox echo runs; touch /data/file 2>&1 || true')).toMatch(
      /^runs\n.*Read-only/,
    );
    await kubectl('delete', 'pod', 'scratch', 'tools');
    await eventually(
      'the claim and its volume are gone',
      async () => (await kubectl('get', 'pvc,pv')) === '',
    );
  });
}
