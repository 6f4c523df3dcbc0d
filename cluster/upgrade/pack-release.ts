/**
 * Packs a build into one archive: dist/ (without files left by earlier builds) and its runtime dependencies.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';

/** Maps each package name to the directory whose node_modules contains the package. */
type PackageLocations = Map<string, string>;

/**
 * Writes the release archive of `directory` to `file`. Throws ApiError BadRequest if a dependency is missing.
 */
export async function packRelease(directory: string, file: string): Promise<void> {
  const places: PackageLocations = new Map();
  await findPackages(directory, places);
  // The .npmignore file lists JavaScript chunks left by earlier builds. Exclude them from the archive: the
  // checkout keeps them only for processes that still run those builds.
  const leftovers = join(directory, 'dist/chunks/.npmignore');
  const packages = [...places].flatMap(([name, at]) => ['-C', at, join('node_modules', name)]);
  const { exitCode, stderr } = await execa(
    'tar',
    [
      ...['-czf', file, '--exclude=*.map', '--exclude=dist/types'],
      ...(existsSync(leftovers) ? [`--exclude-from=${leftovers}`] : []),
      ...['-C', directory, 'package.json', 'dist', 'cluster/system-packages.sh'],
      ...packages,
    ],
    { reject: false },
  );
  if (exitCode !== 0) throw new ApiError('BadRequest', `${directory} cannot be packed: ${stderr.trim()}`);
}

/**
 * Adds the transitive runtime dependencies of the package in `directory` to `places`. Nested node_modules are
 * packed with their parent, so they are not listed.
 */
async function findPackages(directory: string, places: PackageLocations): Promise<void> {
  const { dependencies = {} } = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8')) as {
    dependencies?: Record<string, string>;
  };
  for (const name of Object.keys(dependencies)) {
    const at = resolvePackage(name, directory);
    if (at === undefined)
      throw new ApiError('BadRequest', `package ${name} is not installed for ${directory}: run npm ci there`);
    if (places.has(name) || isInside(at, places)) continue;
    places.set(name, at);
    await findPackages(join(at, 'node_modules', name), places);
  }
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
