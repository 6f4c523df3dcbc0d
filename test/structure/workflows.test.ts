// @module-tag ci
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { tool } from '../e2e/programs/installed.ts';
import { needs } from '../kit/prerequisites.ts';
import { root, textOf } from './source-tree.ts';

const actionlint = tool('actionlint', 'ci');
const files = readdirSync(join(root, '.github/workflows')).map((name) => `.github/workflows/${name}`);

it('actionlint accepts the GitHub workflows', needs(actionlint), async () => {
  expect((await execa(join(actionlint.path, 'bin/actionlint'), files, { cwd: root })).stdout).toBe('');
});

it('the workflows call only npm scripts that exist', () => {
  const called = files.flatMap((file) => textOf(file).match(/(?<=npm run )\S+/g) ?? []);
  expect(called).toContain('test:release');
  expect(Object.keys(JSON.parse(textOf('package.json')).scripts)).toEqual(expect.arrayContaining(called));
});
