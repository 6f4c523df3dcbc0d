/** Copies the current build under another build ID, so that a test can damage it and upgrade to it. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../..');

/** Creates the copy below `scratch` and returns its directory. */
export function copyBuildAs(name: string, scratch: string): string {
  const directory = join(scratch, name);
  mkdirSync(join(directory, 'cluster'), { recursive: true });
  for (const part of ['package.json', 'cluster/system-packages.sh'])
    cpSync(join(root, part), join(directory, part));
  // Skip the chunks left over from earlier builds, which this file lists.
  const list = join(root, 'dist/chunks/.npmignore');
  const leftovers = new Set(existsSync(list) ? readFileSync(list, 'utf8').split('\n') : []);
  const filter = (source: string): boolean =>
    !/(\.map|dist\/release)$/.test(source) && !leftovers.has(source.slice(source.lastIndexOf('/') + 1));
  cpSync(join(root, 'dist'), join(directory, 'dist'), { recursive: true, filter });
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  const version = execFileSync('node', [join(directory, 'dist/cli/main.js'), 'version', '--client'], {
    encoding: 'utf8',
  });
  const [, build = ''] = /\+(\w+)/.exec(version) ?? [];
  for (const folder of ['dist/chunks', 'dist/programs'])
    for (const entry of readdirSync(join(directory, folder))) {
      const file = join(directory, folder, entry);
      const text = readFileSync(file, 'utf8');
      if (text.includes(`"${build}"`)) writeFileSync(file, text.replaceAll(`"${build}"`, `"${name}"`));
    }
  return directory;
}
