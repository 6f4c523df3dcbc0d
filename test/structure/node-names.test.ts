/**
 * A node's tasks run in the cgroup /gantry/NODE, and `gantry leave` kills everything in it. Test files run in
 * parallel on one host, so a file would kill the tasks of another file's node with the same name.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root, textOf } from './source-tree.ts';

/** Returns the names of a file's simulated machines, and the node names that it gives them. */
function namesIn(text: string): Set<string> {
  const places = text.match(/separateMachines\([^)]*\)|'--node-name',\s*'[^']*'/g) ?? [];
  return new Set(places.flatMap((place) => place.match(/'\w[\w-]*'/g) ?? []));
}

it('no two test files give a simulated machine the same name', () => {
  const filesByName: Record<string, string[]> = {};
  for (const file of readdirSync(join(root, 'test/e2e'), { recursive: true, encoding: 'utf8' })) {
    const text = file.endsWith('.test.ts') ? textOf(`test/e2e/${file}`) : '';
    if (!text.includes('separateMachines(')) continue;
    for (const name of namesIn(text)) filesByName[name] = [...(filesByName[name] ?? []), file];
  }
  expect(filesByName["'n1'"]).toContain('several-machines.test.ts');
  expect(Object.entries(filesByName).filter(([, files]) => files.length > 1)).toEqual([]);
});
