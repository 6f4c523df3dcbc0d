import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { imageRegistry } from '../../../api/kinds/images/registry-names.ts';
import { PersistentVolume, type PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { whyNotMovable } from '../../../api/kinds/storage/move-rules.ts';
import { compactTimestamp } from '../../../api/meta/object-meta.ts';
import { mergeContext } from '../../../client/access/kubeconfig-file.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { type ClusterHome, clusterHome, createHome } from '../../../cluster/local/cluster-home.ts';
import { down } from '../../../cluster/local/down.ts';
import { withMachineLock } from '../../../cluster/local/machine-lock.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { recordVolume } from '../../../nodeagent/volumes/stored-volumes.ts';
import { commandLine } from '../../cli/command-line.ts';
import { eventually } from '../../kit/eventually.ts';
import { linux, needs } from '../../kit/prerequisites.ts';
import { storeVolume } from '../../kit/stored-volume.ts';

const output = { out: () => {}, err: () => {} };

function scratchDirectory(parent = tmpdir()): string {
  const directory = mkdtempSync(join(parent, 'gantry-down-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function newHome(record: object = {}): Promise<ClusterHome> {
  const home = clusterHome('dev', { home: scratchDirectory(), isRoot: false });
  await createHome(home);
  await writeJson(home.recordFile, { name: 'dev', nodes: [], etcd: [], ...record });
  return home;
}

it('down waits for the machine lock before it removes a cluster', async () => {
  const home = await newHome();
  const clock = new VirtualClock();
  const ending = await withMachineLock(systemClock, async () => {
    const removal = down({ name: 'dev' }, { home, clock, output });
    await eventually('it waits for its turn', () => clock.pendingTimers > 0);
    expect(existsSync(home.recordFile)).toBe(true);
    return { removal };
  });
  await eventually('its turn has come', async () => {
    await clock.advance(20);
    return !existsSync(home.directory);
  });
  expect(await ending.removal).toBe(0);
});

it("down removes the cluster's context from every kubeconfig that has it", async () => {
  const directory = scratchDirectory();
  const kubeconfigs = ['one', 'two'].map((name) => join(directory, name));
  const home = await newHome({ kubeconfigs });
  for (const file of kubeconfigs)
    await mergeContext(file, home.contextName, { server: 'https://127.0.0.1:1', namespace: 'default' });
  expect(await down({ name: 'dev' }, { home, clock: systemClock, output })).toBe(0);
  for (const file of kubeconfigs) expect(readFileSync(file, 'utf8')).not.toContain(home.contextName);
});

it('keeps the data of volumes outside the cluster, with a manifest that a new cluster accepts', async () => {
  const home = await newHome();
  await storeVolume(home.path('nodes', 'n2'));
  let printed = '';
  const out = (text: string): void => void (printed += text);
  expect(await down({ name: 'dev' }, { home, clock: systemClock, output: { ...output, out } })).toBe(0);
  expect(existsSync(home.directory)).toBe(false);
  const [, path = ''] = /claim shop\/data: (.*)/.exec(printed) ?? [];
  expect(readFileSync(join(path, 'rows'), 'utf8')).toBe('precious');
  const directory = dirname(path);
  expect(printed).toContain(`gantry up --agent-flag allow-host-path=${directory}:rw -f ${directory}\n`);
  expect(printed).toContain(`rm -r ${directory}\n`);

  const line = await commandLine();
  onTestFinished(() => line.stop());
  expect(await line.gantry(['apply', '-f', directory])).toMatchObject({ code: 0, err: '' });
  const volume = await line.cluster.client.get(PersistentVolume, { name: 'pvc-1' });
  expect(volume.spec).toMatchObject({ local: { path }, claimRef: { namespace: 'shop', name: 'data' } });
  expect(printed).toMatch(/no size limit and cannot be expanded.*\n {2}gantry volume convert/);
  const claim = { metadata: { name: 'data' } } as PersistentVolumeClaim;
  expect(whyNotMovable(claim, volume)).toBeUndefined();
});

it('deletes the data of volumes with --delete-volumes, and leaves it in place with --keep-data', async () => {
  const home = await newHome();
  const path = await storeVolume(home.path('nodes', 'n2'));
  const context = { home, clock: systemClock, output };
  await expect(down({ name: 'dev', keepData: true, deleteVolumes: true }, context)).rejects.toThrow(
    'mutually exclusive',
  );
  await down({ name: 'dev', keepData: true }, context);
  expect(existsSync(join(path, 'rows'))).toBe(true);
  await down({ name: 'dev', deleteVolumes: true }, context);
  expect(readdirSync(dirname(home.directory))).toEqual([]);
});

it('completes an interrupted move of a volume to another file system', needs(linux), async () => {
  const home = await newHome();
  mkdirSync(home.path('nodes'), { recursive: true });
  symlinkSync(scratchDirectory('/dev/shm'), home.path('nodes', 'n2'));
  const path = await storeVolume(home.path('nodes', 'n2'));
  const time = compactTimestamp(statSync(home.recordFile).mtime.getTime());
  const target = join(`${home.directory}.volumes`, time, 'pvc-1');
  mkdirSync(target, { recursive: true });
  writeFileSync(join(target, 'rows'), 'prec');
  writeFileSync(join(target, 'moved'), 'no longer in the source');
  writeFileSync(join(path, 'key'), 'not copied yet', { mode: 0o600 });
  await down({ name: 'dev' }, { home, clock: systemClock, output });
  expect(['rows', 'moved', 'key'].map((name) => readFileSync(join(target, name), 'utf8'))).toEqual([
    'precious',
    'no longer in the source',
    'not copied yet',
  ]);
  expect(statSync(join(target, 'key')).mode & 0o777).toBe(0o600);
});

it('moves no data while two nodes have a volume of the same name', async () => {
  const home = await newHome();
  const paths = await Promise.all(['n1', 'n2'].map((node) => storeVolume(home.path('nodes', node))));
  await expect(down({ name: 'dev' }, { home, clock: systemClock, output })).rejects.toThrow(
    paths.map((path) => `  claim shop/data: ${path}\n`).join(''),
  );
  expect(paths.map((path) => readdirSync(path))).toEqual([['rows'], ['rows']]);
});

/** Writes a file below the directory of node n1's persistent volumes, and returns its path. */
function storeFile(home: ClusterHome, name: string): string {
  const file = home.path('nodes', 'n1', 'persistent', name);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, 'precious');
  return file;
}

it("keeps a volume without a record and a user's link, but not the registry's volume or an empty one", async () => {
  const home = await newHome();
  const volumes = dirname(dirname(storeFile(home, 'unrecorded/rows')));
  storeFile(home, 'images/blob');
  const claimRef = { namespace: imageRegistry.namespace, name: imageRegistry.name };
  await recordVolume(dirname(volumes), {
    metadata: { name: 'images' },
    spec: { claimRef },
  } as PersistentVolume);
  mkdirSync(join(volumes, 'empty'));
  symlinkSync(join(scratchDirectory(), 'unmounted-disk'), join(volumes, 'linked'));
  symlinkSync('lost.image/mount/data', join(volumes, 'lost'));
  await down({ name: 'dev' }, { home, clock: systemClock, output });
  const [time = ''] = readdirSync(`${home.directory}.volumes`);
  expect(readdirSync(join(`${home.directory}.volumes`, time)).sort()).toEqual(['linked', 'unrecorded']);
});

it.each([
  ['a node holds a part of shared storage', ['shared-storage-n1/block'], 'shared volumes cannot be read'],
  ['a volume is encrypted', ['_encrypted/pvc-1.image/disk.ext4'], 'their keys would be deleted'],
  // A file in place of the mount point makes the mount fail before any program runs.
  ['an image cannot be mounted', ['pvc-1.image/disk.xfs', 'pvc-1.image/mount'], 'the image is unchanged'],
  ["a node's volumes cannot be listed", ['.'], 'ENOTDIR'],
  ['the nodes cannot be listed', ['../..'], 'ENOTDIR'],
])('deletes no data without --delete-volumes if %s', async (_what, names, message) => {
  const home = await newHome();
  rmSync(home.path('nodes'), { recursive: true, force: true });
  const files = names.map((name) => storeFile(home, name));
  const context = { home, clock: systemClock, output };
  await expect(down({ name: 'dev' }, context)).rejects.toThrow(message);
  expect(files.filter((file) => !existsSync(file))).toEqual([]);
  await down({ name: 'dev', deleteVolumes: true }, context);
  expect(existsSync(home.directory)).toBe(false);
});
