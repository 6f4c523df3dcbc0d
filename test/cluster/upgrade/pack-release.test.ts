import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { packRelease } from '../../../cluster/upgrade/pack-release.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

const dependingOn = (...names: string[]) => ({
  dependencies: Object.fromEntries(names.map((name) => [name, '1.0.0'])),
});

const build = {
  'package.json': dependingOn('native', 'bundled'),
  'dist/cli/main.js': '',
  'cluster/system-packages.sh': '',
  'node_modules/bundled/package.json': {},
  'node_modules/native/package.json': dependingOn('nested'),
  'node_modules/native/node_modules/nested/package.json': dependingOn('hoisted'),
  'node_modules/hoisted/package.json': dependingOn('native'),
};

async function packedPackages(files: object) {
  const directory = scratchPath('gantry-test-pack-');
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), JSON.stringify(content));
  }
  const archive = join(directory, 'release.tgz');
  await packRelease(directory, archive);
  const { stdout } = await execa('tar', ['-tf', archive]);
  return stdout.match(/(?<=^node_modules\/).*(?=\/package\.json$)/gm)?.sort();
}

it('a release has the packages that the build loads, with the dependencies of nested packages', async () => {
  const packages = await packedPackages({ ...build, 'dist/runtime-packages.json': ['native'] });
  expect(packages).toEqual(['hoisted', 'native', 'native/node_modules/nested']);
});

it('a release of an earlier build, which lists no packages, has all dependencies', async () => {
  expect(await packedPackages(build)).toEqual(['bundled', 'hoisted', 'native', 'native/node_modules/nested']);
});

it('a missing package is named', async () => {
  await expect(packedPackages({ ...build, 'dist/runtime-packages.json': ['absent'] })).rejects.toThrow(
    'package absent is not installed',
  );
});
