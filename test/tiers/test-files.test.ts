import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { root, testFiles } from './test-files.ts';

/** These start programs that a machine with only Node.js and git does not have. */
const kitsThatStartPrograms = [
  'test/kit/acme-server.ts',
  'test/kit/api-server-process.ts',
  'test/kit/browser.ts',
  'test/kit/etcd.ts',
  'test/kit/kubectl.ts',
  'test/kit/registry.ts',
  'test/controllers/networking/ingress/proxy.ts',
  'test/controllers/kubernetes/controller-manager.ts',
];

const knownImports = new Map<string, string[]>();

/** Returns the files under test/ that `file` imports. */
function importsOf(file: string): string[] {
  const found =
    knownImports.get(file) ??
    [...readFileSync(join(root, file), 'utf8').matchAll(/^import (?!type )[^;]*?from '(\.[^']+\.ts)';/gm)]
      .map(([, target = '']) => join(dirname(file), target))
      .filter((target) => target.startsWith('test/'));
  knownImports.set(file, found);
  return found;
}

function startsPrograms(file: string): boolean {
  const reached = new Set([file]);
  for (const each of reached) for (const target of importsOf(each)) reached.add(target);
  return kitsThatStartPrograms.some((kit) => reached.has(kit));
}

it('`npm test` runs no file that needs other programs or root, apart from the smoke test', () => {
  const untagged = testFiles.filter(({ defaultTier }) => defaultTier === 'unit').map(({ path }) => path);
  expect(untagged.filter((path) => path.startsWith('test/e2e/') || startsPrograms(path))).toEqual([
    'test/e2e/smoke.test.ts',
  ]);
});

it('every suite runs in exactly one test file', () => {
  const files = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' });
  expect(testFiles.flatMap(({ suites }) => suites).sort()).toEqual(
    files
      .filter((file) => file.endsWith('.suite.ts'))
      .map((file) => `test/${file}`)
      .sort(),
  );
});
