import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { machineComponents } from '../../../cluster/install/machine-components.ts';
import { machineHome, readMachine } from '../../../cluster/install/machine-home.ts';
import { adoptRelease } from '../../../cluster/install/own-release.ts';
import { canReplace, checkSystemEtcd } from '../../../cluster/upgrade/etcd-version.ts';
import { removeUnusedReleases } from '../../../cluster/upgrade/unused-releases.ts';
import { placeRelease } from '../../../nodeagent/release-requests.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

let scratch: string;
beforeEach(() => {
  scratch = scratchPath('gantry-test-engines-');
  return () => rmSync(scratch, { recursive: true, force: true });
});

function write(directory: string, ...paths: string[]): void {
  for (const path of paths) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), path);
  }
}

const etcd = (minor: number | undefined) => ({ path: '/releases/etcd', minor });

it.each([
  [4, 5, true],
  [5, 5, true],
  [6, 5, false],
  [3, 5, false],
  [undefined, 5, false],
])('the data of etcd 3.%s goes to etcd 3.%s: %s', (current, next, isAllowed) => {
  expect(canReplace(etcd(current), etcd(next))).toBe(isAllowed);
});

it('a downgrade that needs an older etcd is refused with the command that solves it', () => {
  expect(() => checkSystemEtcd(etcd(5), etcd(4))).toThrow("run 'cp /releases/etcd /usr/local/bin/'");
  expect(() => checkSystemEtcd(etcd(5), etcd(5))).not.toThrow();
});

it('a release that fails midway leaves nothing, and a build that is there gains only its engines', async () => {
  const place = { directory: scratch, version: '0.2.0+a' };
  const failing = async (draft: string) => {
    write(draft, 'dist/half');
    throw new Error('interrupted');
  };
  await expect(placeRelease(place, failing)).rejects.toThrow('interrupted');
  expect(readdirSync(scratch)).toEqual([]);
  const release = await placeRelease(place, async (draft) => write(draft, 'dist/first'));
  await placeRelease(place, async (draft) => write(draft, 'dist/second', 'dist/engines/engines.json'));
  expect(readdirSync(join(release, 'dist'))).toEqual(['engines', 'first']);
});

it.each([
  ['a new store', false, /releases\/.*\/dist\/engines\/bin\/etcd$/],
  ['an existing store', true, /^etcd$/],
])('a server with %s runs from its own copy of the archive', async (_what, hasStore, etcdProgram) => {
  const archive = join(scratch, 'archive');
  write(
    archive,
    'package.json',
    'cluster/a',
    'node_modules/a',
    'dist/engines/engines.json',
    'dist/engines/bin/node',
    'dist/engines/bin/etcd',
  );
  const home = machineHome({
    config: join(scratch, 'etc'),
    data: join(scratch, 'data'),
    run: join(scratch, 'run'),
  });
  write(home.config, 'machine.json');
  const server = { store: 'etcd://127.0.0.1:2379', port: 6443, names: [], member: {} };
  writeFileSync(home.recordFile, JSON.stringify({ cluster: 'c', name: 'm', address: '192.0.2.1', server }));
  if (hasStore) write(home.store, 'member/snap');
  await adoptRelease(home, archive, '0.2.0+a');
  rmSync(archive, { recursive: true });
  const options = {
    installation: { node: '/usr/bin/node', dist: join(archive, 'dist') },
    isRoot: true,
    hasLogs: false,
  };
  const [store, apiServer] = machineComponents(home, (await readMachine(home))!, options);
  expect(store?.command).toMatch(etcdProgram);
  expect(readFileSync(apiServer!.command, 'utf8')).toBe('dist/engines/bin/node');
});

it('a release stays while the machine needs one of its programs', async () => {
  write(
    scratch,
    '0.1.0+a/dist/a',
    '0.2.0+b/dist/engines/bin/etcd',
    '0.2.0+bb/dist/a',
    '0.2.0+c/dist/a',
    'outcome.json',
  );
  await removeUnusedReleases(scratch, [
    join(scratch, '0.2.0+c'),
    undefined,
    join(scratch, '0.2.0+b/dist/engines/bin/etcd'),
  ]);
  expect(readdirSync(scratch)).toEqual(['0.2.0+b', '0.2.0+c', 'outcome.json']);
});

it('a release stays while a container has mounted it', { ...needs(root), tags: ['ci'] }, async () => {
  write(scratch, '0.2.0+mounted/dist/engines/a');
  const script = 'mount --bind "$0/0.2.0+mounted/dist/engines" /mnt; echo; exec cat';
  const container = execa('unshare', ['--mount', 'sh', '-ec', script, scratch], { reject: false });
  onTestFinished(() => void container.kill());
  await new Promise((resolve) => container.stdout.once('data', resolve));
  await removeUnusedReleases(scratch, []);
  expect(existsSync(join(scratch, '0.2.0+mounted'))).toBe(true);
  container.stdin.end();
  await container;
  await removeUnusedReleases(scratch, []);
  expect(readdirSync(scratch)).toEqual([]);
});
