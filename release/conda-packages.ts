/** Resolves and downloads packages of conda-forge with micromamba. */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { execa } from 'execa';
import { type Platform, platforms } from './engines.ts';
import { cacheDirectory, type LockedPackage, type UnpackedPackage, verifyDownload } from './lock.ts';

const root = join(cacheDirectory, 'conda');
const packagesDirectory = join(root, 'pkgs');

async function createEnvironment(name: string, args: readonly string[]): Promise<string> {
  const place = ['--root-prefix', root, '--prefix', join(root, name)];
  const { stdout, failed, code, message } = await execa(
    'micromamba',
    ['create', '--yes', '--json', '--override-channels', '--channel', 'conda-forge', ...place, ...args],
    { env: { CONDA_PKGS_DIRS: packagesDirectory }, reject: false },
  );
  if (code === 'ENOENT') throw new Error('building the release needs micromamba, which is not on the PATH');
  if (failed) throw new Error(message);
  return stdout;
}

/** Returns the newest packages that satisfy `specs`, with all their dependencies. */
export async function resolveConda(specs: readonly string[], platform: Platform): Promise<LockedPackage[]> {
  const plan = await createEnvironment('plan', [
    '--dry-run',
    '--platform',
    platforms[platform].conda,
    ...specs,
  ]);
  type Link = Pick<LockedPackage, 'name' | 'version' | 'sha256'> & { fn: string };
  const { actions } = JSON.parse(plan) as { actions: { LINK: Link[] } };
  return actions.LINK.map(({ name, version, fn, sha256 }) => ({
    source: 'conda-forge',
    name,
    version,
    file: fn,
    sha256,
  }));
}

/** The packages are only unpacked. Installing them would write the paths of this machine into their programs. */
export async function unpackConda(
  packages: readonly LockedPackage[],
  platform: Platform,
): Promise<UnpackedPackage[]> {
  let cached = await cachedPackages();
  const specs = packages
    .filter(({ file }) => !cached.has(file))
    .map(({ name, version, file }) => `${name}==${version}=${stemOf(file).split('-').at(-1)}`);
  if (specs.length > 0) {
    await createEnvironment('plan', [
      '--download-only',
      '--no-deps',
      '--platform',
      platforms[platform].conda,
      ...specs,
    ]);
    cached = await cachedPackages();
  }
  const unpacked: UnpackedPackage[] = [];
  for (const each of packages) {
    const file = cached.get(each.file);
    if (file === undefined)
      throw new Error(`micromamba did not download ${each.file} to ${packagesDirectory}`);
    await verifyDownload(file, each);
    unpacked.push({ ...each, directory: stemOf(file) });
  }
  return unpacked;
}

const stemOf = (file: string): string => file.replace(/\.(conda|tar\.bz2)$/, '');

/** Maps the file name of each unpacked package to its path, whose depth depends on the version of micromamba. */
async function cachedPackages(): Promise<Map<string, string>> {
  const names = ['(', '-name', '*.conda', '-o', '-name', '*.tar.bz2', ')'];
  const { stdout } = await execa('find', [packagesDirectory, '-maxdepth', '6', ...names], { reject: false });
  const files = stdout
    .split('\n')
    .filter((file) => existsSync(join(stemOf(file), 'info/repodata_record.json')));
  return new Map(files.map((file) => [basename(file), file]));
}

/** Returns the path of patchelf. Its version is pinned, because it determines the bytes of the programs. */
export async function installPatchelf(): Promise<string> {
  const version = '0.19.2';
  const program = join(root, `patchelf-${version}/bin/patchelf`);
  if (!existsSync(program)) await createEnvironment(`patchelf-${version}`, [`patchelf=${version}`]);
  return program;
}
