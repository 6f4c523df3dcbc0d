import {
  appendFileSync,
  chmodSync,
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { boundLog } from '../../cluster/component-logs.ts';
import { clusterHome, createHome } from '../../cluster/local/cluster-home.ts';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-logs-'));
  file = join(directory, 'apiserver.log');
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

test('an oversized log is copied to one backup and truncated while its writer keeps writing', async () => {
  const log = openSync(file, 'a');
  writeSync(log, 'first\n'.repeat(100));
  await boundLog(file, 500);
  writeSync(log, 'second\n');
  expect(readFileSync(file, 'utf8')).toBe('second\n');
  expect(readFileSync(`${file}.1`, 'utf8')).toBe('first\n'.repeat(100));
  appendFileSync(file, 'x'.repeat(1000));
  await boundLog(file, 500);
  expect(readFileSync(`${file}.1`, 'utf8')).toMatch(/^second/);
  closeSync(log);
});

test('a log that is missing or within the size limit is not rotated', async () => {
  await boundLog(file, 500);
  appendFileSync(file, 'short\n');
  await boundLog(file, 500);
  expect(readFileSync(file, 'utf8')).toBe('short\n');
});

test('other users cannot read the logs of a local cluster, even if an earlier version let them', async () => {
  const home = clusterHome('test', { home: directory, gantryHome: directory, isRoot: false });
  mkdirSync(home.logs, { recursive: true });
  chmodSync(home.logs, 0o755);
  await createHome(home);
  expect(statSync(home.logs).mode & 0o777).toBe(0o700);
});
