/** The background search for private files, on a real directory. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { findPrivatePaths } from '../../../../nodeagent/runtime/oci/node-files.ts';
import { PrivateFileScan, scanIntervalMs } from '../../../../nodeagent/runtime/oci/private-file-scan.ts';
import { eventually } from '../../../kit/eventually.ts';

let root: string;
let directory: string;
let clock: VirtualClock;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'gantry-scan-'));
  directory = join(root, 'usr');
  clock = new VirtualClock();
  add({ './': 0o755, 'lib/': 0o755, 'lib/app/': 0o755, 'lib/app/token': 0o600 });
});
afterEach(() => rmSync(root, { recursive: true }));

function add(modes: Record<string, number>): void {
  for (const [name, mode] of Object.entries(modes)) {
    if (name.endsWith('/')) mkdirSync(join(directory, name));
    else writeFileSync(join(directory, name), '');
    chmodSync(join(directory, name), mode);
  }
}

function newScan(): PrivateFileScan {
  const resultFile = join(root, 'result.json');
  const scan = new PrivateFileScan({ directory, resultFile, clock, logger: silentLogger });
  onTestFinished(() => scan.stop());
  return scan;
}

async function masked(scan: PrivateFileScan): Promise<string[]> {
  return findPrivatePaths(await scan.paths(), [])
    .map((path) => relative(directory, path))
    .sort();
}

test('the first container waits for the scan, which finds private paths at any depth', async () => {
  add({ 'lib/public': 0o644, 'lib/two\nlines': 0o640, 'lib/keys/': 0o711, 'lib/keys/inner': 0o600 });
  symlinkSync('keys', join(directory, 'lib/link'));
  expect(await masked(newScan().start())).toEqual(['lib/app/token', 'lib/keys', 'lib/two\nlines']);
});

test('paths that were removed or made public since the scan are not masked', async () => {
  add({ 'lib/opened': 0o600, 'lib/removed': 0o600 });
  const scan = newScan();
  await scan.paths();
  chmodSync(join(directory, 'lib/opened'), 0o644);
  rmSync(join(directory, 'lib/removed'));
  rmSync(join(directory, 'lib/app'), { recursive: true });
  add({ 'lib/app': 0o644 });
  expect(await masked(scan)).toEqual([]);
});

test('the next scan finds a new private file', async () => {
  const scan = newScan().start();
  await eventually('the first scan is over', () => clock.pendingTimers === 1);
  add({ 'lib/new': 0o600 });
  expect(await masked(scan)).toEqual(['lib/app/token']);
  await clock.advance(scanIntervalMs);
  await eventually('the second scan is over', () => clock.pendingTimers === 1);
  expect(await masked(scan)).toEqual(['lib/app/token', 'lib/new']);
});

test.each([
  ['uses a recent result', scanIntervalMs - 1, ['lib/app/token']],
  ['does not use an old result', scanIntervalMs, ['lib/app/token', 'lib/new']],
  ['does not use a result from the future', -1, ['lib/app/token', 'lib/new']],
])('another agent %s', async (_what, ageMs, expected) => {
  await newScan().paths();
  add({ 'lib/new': 0o600 });
  clock.jump(ageMs);
  expect(await masked(newScan())).toEqual(expected);
});

test('a failed scan is an error, not an empty result', async () => {
  directory = join(directory, 'lib/app/token/below');
  await expect(newScan().paths()).rejects.toThrow(
    `cannot search ${directory} for files that are not world-readable`,
  );
});
