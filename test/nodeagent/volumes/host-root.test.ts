import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, readlinkSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import type { AllowedPath, HostPathRequest } from '../../../nodeagent/volumes/host-path.ts';
import { createKubeletDirectories, machinePath, openNodePath } from '../../../nodeagent/volumes/host-root.ts';
import { handlePath } from '../../../nodeagent/volumes/safe-path.ts';
import { TaskVolumes } from '../../../nodeagent/volumes/task-volumes.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-host-root-'));
const hostRoot = join(scratch, 'host');
const unique = `gantry-test-${randomUUID()}`;
beforeAll(() => createKubeletDirectories(hostRoot, silentLogger));
afterAll(() => rmSync(scratch, { recursive: true }));

/** Returns the machine's path of what the agent would mount. Without `allowed`, the node allows any path. */
async function opened(
  request: Partial<HostPathRequest> & { path: string },
  allowed?: AllowedPath[],
): Promise<string> {
  const node = { hostRoot, allowedHostPaths: allowed ?? [] };
  const handle = await openNodePath({ readOnly: true, ...request }, node, { allowsAny: !allowed });
  const path = readlinkSync(handlePath(handle));
  await handle.close();
  return path;
}

describe('a node that shares its machine', () => {
  it.each([
    '/var/log',
    '/var/log/pods/',
    '/var/log/containers',
    '/var/lib/kubelet/device-plugins',
    '/var/lib/kubelet/plugins',
    '/var/lib/kubelet/plugins_registry',
    '/var/lib/kubelet/pods',
  ])('has its own %s', async (path) => {
    expect(await opened({ path, type: 'Directory' })).toBe(hostRoot + path.replace(/\/$/, ''));
  });

  it("mounts the machine's other files", async () => {
    expect(await opened({ path: '/etc/passwd', type: 'File' })).toBe('/etc/passwd');
    expect(await opened({ path: '/' })).toBe('/');
  });

  it("creates an add-on's missing directories and files in its host root", async () => {
    const directory = `/var/lib/${unique}/containers`;
    expect(await opened({ path: directory })).toBe(hostRoot + directory);
    expect(await opened({ path: directory, type: 'Directory' })).toBe(hostRoot + directory);
    expect(await opened({ path: `/run/${unique}`, type: 'FileOrCreate' })).toBe(`${hostRoot}/run/${unique}`);
    expect([`/var/lib/${unique}`, `/run/${unique}`].filter(existsSync)).toEqual([]);
  });

  it('leaves other missing paths on the machine, and those that the allowlist makes writable', async () => {
    expect(await machinePath(`/home/${unique}`, { hostRoot })).toBe(`/home/${unique}`);
    const allowedHostPaths = [{ path: '/opt', writable: true }];
    expect(await machinePath(`/opt/${unique}`, { hostRoot, allowedHostPaths })).toBe(`/opt/${unique}`);
  });

  it('reports a missing path as the pod names it', async () => {
    await expect(opened({ path: '/var/log/none', type: 'File' })).rejects.toThrow(
      /^hostPath \/var\/log\/none does not exist on this node$/,
    );
  });

  it('applies the allowlist to its own directories, and to links in them', async () => {
    const logs = [{ path: '/var/log', writable: false }];
    symlinkSync('/etc', join(hostRoot, 'var/log/link'));
    expect(await opened({ path: '/var/log/pods' }, logs)).toBe(`${hostRoot}/var/log/pods`);
    await expect(opened({ path: '/var/log', readOnly: false }, logs)).rejects.toThrow(/add \/var\/log:rw/);
    for (const path of ['/var/lib/kubelet', '/var/log/link', '/var/log/new'])
      await expect(opened({ path }, logs)).rejects.toThrow(/not allowed/);
  });
});

it("a node that has its machine to itself uses the machine's paths", async () => {
  expect(await machinePath('/var/log/pods', { hostRoot: '/' })).toBe('/var/log/pods');
});

it('a missing hostPath without a type becomes a directory, even for a read-only mount', async () => {
  const node = { allowedHostPaths: [] };
  const path = join(scratch, 'a/b');
  await (await openNodePath({ path, readOnly: true }, node, { allowsAny: true })).close();
  expect(statSync(path).isDirectory()).toBe(true);
});

it('a claim cannot mount a path outside the allowlist, even if hostPath volumes can', async () => {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const own = record(task({ spec: { volumes, claimPaths: { data: '/etc' } } }));
  const node = { volumeDirectory: scratch, allowsAnyHostPath: true } as NodeFacts;
  const mounts = [{ name: 'data', mountPath: '/data', readOnly: true }];
  const mounting = new TaskVolumes(node, own, { read: async () => undefined }).mount('c-0', mounts);
  await expect(mounting).rejects.toThrow(/not allowed on this node/);
});
