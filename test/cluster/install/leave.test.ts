/** Tests how `gantry leave` handles volume data on a machine whose cluster is unreachable. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { writeJson } from '../../../cluster/host/json-file.ts';
import type { LeaveFlags } from '../../../cluster/install/leave.ts';
import { leaveCluster } from '../../../cluster/install/leave.ts';
import type { MachineContext } from '../../../cluster/install/machine-context.ts';
import { createMachineHome, type MachineHome, machineHome } from '../../../cluster/install/machine-home.ts';
import { systemClock } from '../../../lib/clock.ts';
import { storeVolume } from '../../kit/stored-volume.ts';

let scratch: string;
let home: MachineHome;
let volume: string;

beforeEach(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'gantry-leave-'));
  home = machineHome({
    config: join(scratch, 'config'),
    data: join(scratch, 'data'),
    run: join(scratch, 'run'),
  });
  await createMachineHome(home);
  // The node name is also used as a cgroup name, so it must be unique across tests.
  await writeJson(home.recordFile, { cluster: 'c', name: basename(scratch), address: '127.0.0.1' });
  mkdirSync(join(home.nodeRoot, 'images'), { recursive: true });
  volume = await storeVolume(home.nodeRoot);
});
afterEach(() => rmSync(scratch, { recursive: true }));

/** Runs `gantry leave` and returns its output. */
async function leave(flags: Partial<LeaveFlags> = {}): Promise<string> {
  let printed = '';
  const print = (text: string): void => void (printed += text);
  const context = { home, clock: systemClock, output: { out: print, err: print }, isRoot: false };
  const code = await leaveCluster({ timeout: '1s', ...flags } as LeaveFlags, context as MachineContext);
  expect(code).toBe(0);
  return printed;
}

it('refuses to leave while volumes hold data, lists their claims, and changes nothing', async () => {
  await expect(leave()).rejects.toThrow(`  claim shop/data: ${volume}\npass --keep-volumes`);
  await expect(leave({ keepVolumes: true, deleteVolumes: true })).rejects.toThrow('mutually exclusive');
  expect(existsSync(home.recordFile)).toBe(true);
});

it.each([{ force: true }, { keepVolumes: true }])(
  'with %o keeps only the volume data, until --delete-volumes is passed',
  async (flags) => {
    expect(await leave(flags)).toContain(`was kept:\n  claim shop/data: ${volume}\n`);
    expect(readdirSync(scratch)).toEqual(['data']);
    expect(readdirSync(home.nodeRoot).sort()).toEqual(['persistent', 'volume-records']);
    await leave(flags);
    expect(readFileSync(join(volume, 'rows'), 'utf8')).toBe('precious');
    expect(await leave({ deleteVolumes: true })).toContain('was deleted:\n  claim shop/data');
    expect(readdirSync(scratch)).toEqual([]);
  },
);

function storeEncryptedImage(): string {
  const directory = join(home.nodeRoot, 'persistent/_encrypted/pvc-2.image');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'disk.ext4'), '');
  return join(directory, 'disk.ext4');
}

it('keeps an encrypted image, whose key stays in the cluster', async () => {
  const image = storeEncryptedImage();
  rmSync(join(volume, 'rows'));
  expect(await leave({ keepVolumes: true })).toMatch(/volume pvc-2: .*only with its key/s);
  expect(existsSync(image)).toBe(true);
});

it('on the last server, refuses to delete the key of a volume that it would keep', async () => {
  storeEncryptedImage();
  await writeJson(home.recordFile, {
    cluster: 'c',
    name: basename(scratch),
    address: '127.0.0.1',
    server: {},
  });
  await expect(leave({ force: true })).rejects.toThrow(/deletes the keys of .*\n {2}pvc-2\n/);
  expect(existsSync(home.recordFile)).toBe(true);
});

it('with --delete-volumes removes everything', async () => {
  await leave({ deleteVolumes: true });
  expect(readdirSync(scratch)).toEqual([]);
});

it('needs no flag when the volumes are empty', async () => {
  rmSync(join(volume, 'rows'));
  await leave();
  expect(readdirSync(scratch)).toEqual([]);
});
