import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { NetworkInterfaceInfo } from 'node:os';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bandwidthCapacity, linkSpeed } from '../../../nodeagent/network/link-speed.ts';

let directory: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'links-'));
});
afterAll(() => rm(directory, { recursive: true }));

async function link(name: string, speed: string, mac = '02:00:00:00:00:01'): Promise<string | undefined> {
  await mkdir(join(directory, name), { recursive: true });
  await writeFile(join(directory, name, 'speed'), speed);
  await writeFile(join(directory, name, 'address'), '02:00:00:00:00:01\n');
  const info = { address: '10.0.0.7', mac } as NetworkInterfaceInfo;
  return linkSpeed('10.0.0.7', { lo: [], [name]: [info] }, directory);
}

it('a node reports the speed of the link that has its address', async () => {
  expect(await link('eth0', '10000\n')).toBe('10G');
  expect(await link('eth1', '2500\n')).toBe('2500M');
});

it("a node reports no speed if it is unknown or sysfs shows another namespace's interface", async () => {
  expect(await link('eth0', '-1\n')).toBeUndefined();
  expect(await link('eth0', '1000\n', '02:00:00:00:00:02')).toBeUndefined();
  expect(await linkSpeed('10.0.0.8', {}, directory)).toBeUndefined();
});

it('bandwidth flags override detection, and disk bandwidth comes only from its flag', async () => {
  const flags = { address: '10.0.0.7', networkBandwidth: '25G', diskBandwidth: '500M' };
  expect(await bandwidthCapacity(flags)).toEqual({
    'gantry.dev/network-bandwidth': '25G',
    'gantry.dev/disk-bandwidth': '500M',
  });
});
