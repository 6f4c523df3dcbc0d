/**
 * Checks that packages that are slow to load, or that users do not install, are not imported by code that
 * must work without them.
 */
import { expect, it } from 'vitest';
import { loadedAtStart } from './source-imports.ts';
import { sourceFiles, textOf } from './source-tree.ts';

const loadsRxjs = (file: string): boolean => /^import (?!type )[^;]*from 'rxjs'/m.test(textOf(file));

it.each([
  'cli/main.ts',
  'cli/commands/get.ts',
  'cli/commands/apply.ts',
  'cli/commands/delete.ts',
  'cli/commands/wait.ts',
  'cli/jobs/follow-release.ts',
  'cli/tasks/logs.ts',
  'client/index.ts',
])('importing %s does not load rxjs', (file) => {
  expect(sourceFiles).toContain(file);
  expect(loadedAtStart(file).filter(loadsRxjs)).toEqual([]);
});

it('importing the stream of `get --watch` loads rxjs', () => {
  expect(loadedAtStart('cli/commands/get-watch.ts').some(loadsRxjs)).toBe(true);
});

it('no source file imports @kubernetes/client-node, not even its types', () => {
  expect(sourceFiles.filter((file) => textOf(file).includes("'@kubernetes/client-node'"))).toEqual([]);
});
