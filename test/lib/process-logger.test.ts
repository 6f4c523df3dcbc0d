/** Tests the logger of Gantry's processes on a real filesystem that fills up. */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { processLogger } from '../../lib/process-logger.ts';
import { needs, root } from '../kit/prerequisites.ts';

test('drops lines while the disk is full, and then reports how many it dropped', needs(root), async () => {
  const disk = mkdtempSync(join(tmpdir(), 'gantry-full-'));
  await execa('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', disk]);
  const fd = openSync(join(disk, 'log'), 'a');
  onTestFinished(async () => {
    closeSync(fd);
    await execa('umount', [disk]);
    rmSync(disk, { recursive: true });
  });
  const logger = processLogger('apiserver', fd);
  writeFileSync(join(disk, 'ballast'), Buffer.alloc(64 * 1024));
  logger.info('first');
  logger.error('second');
  rmSync(join(disk, 'ballast'));
  logger.info('third');
  const lines = readFileSync(join(disk, 'log'), 'utf8').trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    {
      msg: 'log lines were dropped because this log could not be written',
      dropped: 2,
      problem: expect.stringContaining('no space left'),
    },
    { name: 'apiserver', msg: 'third' },
  ]);
});
