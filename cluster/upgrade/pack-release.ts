/** What of a build runs, as one archive: dist/ without what earlier builds left, and the packages that it needs. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';

/** Packages by name: the directory whose node_modules has them. */
type Places = Map<string, string>;

/** Throws ApiError BadRequest when a package is missing. */
export async function packRelease(directory: string, file: string): Promise<void> {
  const places: Places = new Map();
  await findPackages(directory, places);
  // Of this checkout alone: processes that run since an earlier build load them.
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

/** What the package in `directory` needs to run, and what that needs. Its own node_modules go with a package. */
async function findPackages(directory: string, places: Places): Promise<void> {
  const { dependencies = {} } = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8')) as {
    dependencies?: Record<string, string>;
  };
  for (const name of Object.keys(dependencies)) {
    const at = placeOf(name, directory);
    if (at === undefined)
      throw new ApiError('BadRequest', `package ${name} is not installed for ${directory}: run npm ci there`);
    if (places.has(name) || isInside(at, places)) continue;
    places.set(name, at);
    await findPackages(join(at, 'node_modules', name), places);
  }
}

/** As Node looks for it: from the inside out. */
function placeOf(name: string, from: string): string | undefined {
  for (let at = from; ; at = dirname(at)) {
    if (existsSync(join(at, 'node_modules', name, 'package.json'))) return at;
    if (at === dirname(at)) return undefined;
  }
}

function isInside(at: string, places: Places): boolean {
  return [...places].some(([name, level]) => `${at}/`.startsWith(`${join(level, 'node_modules', name)}/`));
}
