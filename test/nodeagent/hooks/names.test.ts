import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { namesHook } from '../../../nodeagent/hooks/names.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const volumeDirectory = mkdtempSync(join(tmpdir(), 'gantry-names-'));
afterAll(() => rmSync(volumeDirectory, { recursive: true }));

/**
 * Containers of one task start concurrently, and the kernel refuses to mount a file that was replaced after
 * it was opened.
 */
it("the hosts, hostname and resolv.conf files are not replaced when the task's next container starts", async () => {
  const node = { volumeDirectory, cgroups: {}, address: '10.0.0.1' };
  const filesOf = async (cid: string): Promise<string[]> => {
    const start = { node, record: record(), container: { name: 'main' }, cid, spec: {} } as unknown as Start;
    await namesHook(start);
    return (start.spec.mounts ?? []).map(({ source }) => source);
  };
  const first = await filesOf('c-0-0');
  const inodes = first.map((path) => statSync(path).ino);
  await filesOf('c-1-0');
  expect(first).toHaveLength(3);
  expect(first.map((path) => statSync(path).ino)).toEqual(inodes);
});

async function start(spec: object) {
  const node = { volumeDirectory, cgroups: {}, address: '10.0.0.1' };
  const of = record(task({ spec: { hostname: 'db-0', hostNetwork: false, ...spec } }));
  const started = { node, record: of, container: { name: 'main' }, cid: 'c', spec: {} } as unknown as Start;
  const refusal = await namesHook(started);
  const textOf = (path: string): string =>
    readFileSync(started.spec.mounts!.find(({ destination }) => destination === path)!.source, 'utf8');
  return { refusal, textOf };
}

it.each([
  [{ subdomain: 'db' }, 'db-0'],
  [{ setHostnameAsFQDN: true }, 'db-0'],
  [{ setHostnameAsFQDN: true, subdomain: 'db' }, 'db-0.db.default.svc.cluster.local'],
  [{ hostnameOverride: 'mail.example.com', subdomain: 'db' }, 'mail.example.com'],
])('a task with %j has the hostname %s, which resolves', async (spec, name) => {
  const { textOf } = await start(spec);
  expect(textOf('/etc/hostname')).toBe(`${name}\n`);
  expect(textOf('/etc/hosts').split(/\s/)).toContain(name);
});

it('a container does not start if its fully qualified hostname is too long for the kernel', async () => {
  const { refusal } = await start({ setHostnameAsFQDN: true, subdomain: 'a'.repeat(40) });
  expect(refusal?.message).toContain('at most 64 are allowed');
});

async function accountFiles(from: string, uid: number, mounts: object[] = []): Promise<string[]> {
  const node = { volumeDirectory, cgroups: {}, address: '10.0.0.1' };
  const spec = { user: { uid, gid: 71 }, security: { groups: [0, 71, 2000] }, mounts: [...mounts] };
  const started = {
    node,
    record: record(),
    container: { name: 'main' },
    cid: 'c',
    root: { from },
    spec,
  } as unknown as Start;
  await namesHook(started);
  return (started.spec.mounts ?? [])
    .slice(mounts.length)
    .filter(({ destination }) => /passwd|group/.test(destination))
    .map(({ source }) => readFileSync(source, 'utf8'));
}

it('the user and groups of a container without an image have names', async () => {
  expect(await accountFiles('host', 70)).toEqual([
    expect.stringMatching(/^root:.*\nnobody:.*\nuser:x:70:71::\/:\/bin\/sh\n$/),
    'root:x:0:\nnogroup:x:65534:\nuser:x:71:\ngroup2000:x:2000:\n',
  ]);
});

it('the accounts of an image, of a volume and of a container that runs as root are not replaced', async () => {
  expect(await accountFiles('image', 70)).toEqual([]);
  expect(await accountFiles('host', 70, [{ destination: '/etc' }])).toEqual([]);
  expect(await accountFiles('host', 0)).toEqual([]);
});
