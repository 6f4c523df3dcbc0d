import { dirname } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findCycles, imports, loadedAtStart } from './source-imports.ts';
import { sourceFiles, textOf } from './source-tree.ts';

const sdk = ['lib', 'api/meta', 'api/kinds', 'api/registry', 'client'];
const components = ['controllers', 'scheduler', 'nodeagent', 'mesos'];

/** The layers of ARCHITECTURE.md: what each folder may import, besides itself. */
const mayImport: Record<string, readonly string[]> = {
  lib: [],
  'api/meta': ['lib'],
  'api/kinds': ['lib', 'api/meta'],
  'api/store': ['lib', 'api/meta'],
  'api/registry': ['lib', 'api/meta', 'api/kinds'],
  'api/server': ['lib', 'api/meta', 'api/kinds', 'api/registry', 'api/store'],
  client: ['lib', 'api/meta', 'api/kinds'],
  ...Object.fromEntries(components.map((component) => [component, sdk])),
  cluster: [...sdk, ...components, 'api/store', 'api/server'],
  operations: [...sdk, ...components],
  'dashboard/protocol': ['lib', 'api/meta', 'api/kinds'],
  'dashboard/server': [...sdk, 'operations', 'dashboard/protocol'],
  'dashboard/web': ['lib', 'api/meta', 'api/kinds', 'dashboard/protocol'],
  // `gantry mesos` and `gantry dashboard` start those servers.
  cli: [...sdk, 'operations', 'cluster', 'mesos', 'dashboard/server'],
};

const folders = Object.keys(mayImport);

/**
 * The entry points that must start quickly: every program except the API server, and the npm package's
 * exports.
 */
const programs = sourceFiles.filter(
  (file) =>
    (/(^|\/)([\w-]+-)?main\.ts$/.test(file) && !file.startsWith('api/server/')) ||
    /^(client\/(index|rx)|scheduler\/library\/index)\.ts$/.test(file),
);

function folderOf(file: string): string {
  return folders.find((folder) => file.startsWith(`${folder}/`)) ?? dirname(file);
}

describe('imports', () => {
  it('are found throughout the source tree', () => {
    expect(sourceFiles.length).toBeGreaterThan(100);
    expect(imports.length).toBeGreaterThan(300);
  });

  it('follow the layering rules', () => {
    const wrong = imports.filter(({ from, to }) => {
      const [source, target] = [folderOf(from), folderOf(to)];
      return source !== target && !mayImport[source]?.includes(target);
    });
    expect(wrong.map(({ from, to }) => `${from} imports ${to}`)).toEqual([]);
  });

  it('form no cycles, including type-only imports', () => {
    expect(findCycles(imports)).toEqual([]);
  });

  // A deployer checks the `x-gantry` settings of Compose files against the schemas.
  it.each(programs.filter((file) => !file.includes('/deployer/')))(
    'load no schemas when %s starts',
    (program) => {
      const loaded = loadedAtStart(program);
      expect(loaded.filter((file) => /^import (?!type )[^;]*from 'typebox'/m.test(textOf(file)))).toEqual([]);
    },
  );
});
