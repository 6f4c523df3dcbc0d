/** Audit log files: rotation loses no lines and keeps the files within their size limit. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type AuditRecord, fileAuditLog } from '../../../../api/server/access/audit.ts';
import { patience } from '../../../kit/eventually.ts';
import { needs, root } from '../../../kit/prerequisites.ts';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-audit-'));
  file = join(directory, 'audit.log');
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const onError = (error: Error): void => {
  throw error;
};
const record = (name: string): AuditRecord => ({
  time: '2026-01-01T00:00:00Z',
  user: 'gantry-admin',
  verb: 'create',
  resource: 'configmaps',
  namespace: 'default',
  name,
  subresource: undefined,
  dryRun: false,
  code: 201,
  reason: undefined,
  latencyMs: 1,
  userAgent: undefined,
});
const namesIn = (path: string): string[] =>
  readFileSync(path, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line).name);

test('rotates a full log and deletes the oldest backup', async () => {
  const log = fileAuditLog(file, { maxBytes: 2000, backups: 2, onError });
  const names = Array.from({ length: 100 }, (_, index) => `n${index}`);
  for (const name of names) log.write(record(name));
  await log.close();
  const files = ['audit.log.2', 'audit.log.1', 'audit.log'];
  expect(readdirSync(directory).sort()).toEqual(files.toSorted());
  const kept = await vi.waitFor(() => {
    const all = files.flatMap((each) => namesIn(join(directory, each)));
    expect(all.at(-1)).toBe('n99');
    expect(all).toEqual(names.slice(-all.length));
    return all;
  }, patience);
  expect(kept.length).toBeGreaterThan(10);
  for (const each of readdirSync(directory))
    expect(statSync(join(directory, each)).size).toBeLessThanOrEqual(2000);
});

test('loses no lines in a burst of writes', async () => {
  const log = fileAuditLog(file, { maxBytes: 5000, backups: 50, onError });
  log.write(record('first'));
  const names = Array.from({ length: 500 }, (_, index) => `n${index}`);
  for (const name of names) log.write(record(name));
  await log.close();
  await vi.waitFor(() => {
    const all = readdirSync(directory).flatMap((each) => namesIn(join(directory, each)));
    expect(all.sort()).toEqual(['first', ...names].sort());
  }, patience);
});

test('keeps the lines of an earlier server and counts them towards the size limit', async () => {
  writeFileSync(file, `${JSON.stringify(record('earlier'))}\n`);
  const log = fileAuditLog(file, { maxBytes: 300, backups: 1, onError });
  log.write(record('later'));
  await log.close();
  await vi.waitFor(
    () => expect([namesIn(`${file}.1`), namesIn(file)]).toEqual([['earlier'], ['later']]),
    patience,
  );
});

test('the log continues on a new line after the disk was full', needs(root), async () => {
  const disk = mkdtempSync(join(tmpdir(), 'gantry-full-'));
  await execa('mount', ['-t', 'tmpfs', '-o', 'size=8k', 'tmpfs', disk]);
  onTestFinished(async () => {
    await execa('umount', ['--lazy', disk]);
    rmSync(disk, { recursive: true });
  });
  writeFileSync(join(disk, 'ballast'), Buffer.alloc(4096));
  const errors: Error[] = [];
  const path = join(disk, 'audit.log');
  const log = fileAuditLog(path, { maxBytes: 1e6, backups: 1, onError: (error) => errors.push(error) });
  log.write(record('x'.repeat(5000)));
  await vi.waitFor(() => expect(errors).toMatchObject([{ code: 'ENOSPC' }]), patience);
  rmSync(join(disk, 'ballast'));
  log.write(record('after'));
  await log.close();
  expect(JSON.parse(readFileSync(path, 'utf8').split('\n')[1] ?? '')).toMatchObject({ name: 'after' });
});
