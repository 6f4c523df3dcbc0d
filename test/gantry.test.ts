/**
 * Tests the `gantry` launcher script in a checkout of empty sources, with a fake `node` that only prints the
 * script to run.
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { root, sourceFolders } from './structure/source-tree.ts';

const checkout = mkdtempSync(join(tmpdir(), 'gantry-launcher-'));

const folders = [...sourceFolders, 'catalog'];
const sourceIn = (folder: string) => `${folder}/main.ts`;

function write(file: string, text = ''): void {
  const path = join(checkout, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
}

beforeAll(() => {
  copyFileSync(join(root, 'gantry'), join(checkout, 'gantry'));
  for (const file of [...folders.map(sourceIn), 'package-lock.json', 'build.mjs']) write(file);
  write('bin/node', '#!/bin/sh\necho "$1"\n');
});
afterAll(() => rmSync(checkout, { recursive: true }));

it.each(folders)('the launcher rebuilds only after a file in %s has changed', async (folder) => {
  const env = { PATH: `${join(checkout, 'bin')}:${process.env['PATH']}` };
  const launch = () => execa('sh', [join(checkout, 'gantry')], { env });
  write('dist/.built');
  expect((await launch()).stderr).toBe('');
  utimesSync(join(checkout, sourceIn(folder)), 0, new Date('2100-01-01'));
  expect((await launch()).stderr).toContain('gantry: building\nbuild.mjs');
  write(sourceIn(folder));
});
