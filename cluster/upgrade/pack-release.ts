/**
 * Packs a build into one archive: dist/ (without files left by earlier builds) and its runtime dependencies.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';
import { firstErrors, isDiskFull, tarEnvironment } from '../../lib/archive/tar-failure.ts';

/** Maps each package name to the directory whose node_modules contains the package. */
type PackageLocations = Map<string, string>;

/**
 * Writes the release archive of `directory` to `file`. Throws ApiError BadRequest if a dependency is missing, and
 * InsufficientStorage if the disk is full.
 */
export async function packRelease(directory: string, file: string): Promise<void> {
  const places = await findPackages(directory);
  // A source checkout keeps the JavaScript chunks of earlier builds, because running processes may still need
  // them. The .npmignore file lists those chunks. Exclude them from the archive.
  const leftovers = join(directory, 'dist/chunks/.npmignore');
  const packages = [...places].flatMap(([name, at]) => ['-C', at, join('node_modules', name)]);
  const { exitCode, stderr } = await execa(
    'tar',
    [
      ...['-czf', file, '--exclude=dist/types', '--exclude=dist/release'],
      // Keep only the source maps of the servers, which are in dist/programs.
      ...['--exclude=dist/[!p]*.map', '--exclude=node_modules/*.map'],
      ...(existsSync(leftovers) ? [`--exclude-from=${leftovers}`] : []),
      ...['-C', directory, 'package.json', 'dist', 'cluster/system-packages.sh'],
      ...packages,
    ],
    { env: tarEnvironment, reject: false },
  );
  if (isDiskFull(stderr)) throw fullTemporaryDirectory();
  if (exitCode !== 0)
    throw new ApiError('BadRequest', `${directory} cannot be packed: ${firstErrors(stderr)}`);
}

export function fullTemporaryDirectory(): ApiError {
  return new ApiError(
    'InsufficientStorage',
    `the disk of ${tmpdir()} is full, and preparing a release needs about 1 GB; free some space, or set TMPDIR to another directory. No machine was changed`,
  );
}

/** Returns the packages that the build loads at run time. Earlier builds have no list, and get all dependencies. */
async function runtimePackagesOf(directory: string): Promise<string[]> {
  const list = join(directory, 'dist/runtime-packages.json');
  return existsSync(list)
    ? (JSON.parse(await readFile(list, 'utf8')) as string[])
    : dependenciesOf(directory);
}

async function dependenciesOf(directory: string): Promise<string[]> {
  const { dependencies = {} } = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8')) as {
    dependencies?: Record<string, string>;
  };
  return Object.keys(dependencies);
}

/**
 * Finds the runtime packages of the build and their transitive dependencies. Omits a package inside another
 * package's node_modules directory, because it is packed together with that package.
 */
export async function findPackages(build: string): Promise<PackageLocations> {
  const places: PackageLocations = new Map();
  const directories = new Set([build]);
  for (const directory of directories) {
    for (const name of await (directory === build ? runtimePackagesOf(build) : dependenciesOf(directory))) {
      const at = resolvePackage(name, directory);
      if (at === undefined)
        throw new ApiError(
          'BadRequest',
          `package ${name} is not installed for ${directory}: run npm ci there`,
        );
      if (!places.has(name) && !isInside(at, places)) places.set(name, at);
      directories.add(join(at, 'node_modules', name));
    }
  }
  return places;
}

/** Returns the nearest ancestor directory whose node_modules contains the package, as Node.js resolves it. */
function resolvePackage(name: string, from: string): string | undefined {
  for (let at = from; ; at = dirname(at)) {
    if (existsSync(join(at, 'node_modules', name, 'package.json'))) return at;
    if (at === dirname(at)) return undefined;
  }
}

function isInside(at: string, places: PackageLocations): boolean {
  return [...places].some(([name, level]) => `${at}/`.startsWith(`${join(level, 'node_modules', name)}/`));
}
