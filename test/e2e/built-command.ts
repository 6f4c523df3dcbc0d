/** The builds of Gantry that tests and benchmarks start: the unpacked release, and the checkout's own. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

type Command = [string, ...string[]];

const root = resolve(import.meta.dirname, '../..');
const tree = join(root, '.release-tree');

let isBuilt = false;

/**
 * Runs the checkout's build with the system's Node.js and programs. The `gantry` script searches the sources for
 * changes before every command, which takes seconds in a guest, so it runs only once.
 */
export function checkoutCommand(...args: string[]): Command {
  if (!isBuilt) execFileSync(join(root, 'gantry'), ['version', '--client']);
  isBuilt = true;
  return [process.execPath, join(root, 'dist/cli/main.js'), ...args];
}

/** Returns the directory of the up-to-date release, or undefined if test/install-tools.sh has not created it. */
export function releaseTree(): string | undefined {
  if (!existsSync(tree) || process.env['GANTRY_TEST_BUILD'] === 'checkout') return undefined;
  checkoutCommand();
  const [wanted, present] = [root, tree].map((each) => readFileSync(join(each, 'dist/.built'), 'utf8'));
  const update = ['npm', 'run', '--silent', 'release', '--', 'tree'];
  if (wanted !== present) execFileSync('flock', ['node_modules/.release.lock', ...update], { cwd: root });
  return tree;
}

/** Runs the release with its own Node.js and engines, or else the checkout's build. */
export function builtCommand(...args: string[]): Command {
  return releaseTree() ? [join(tree, 'bin/gantry'), ...args] : checkoutCommand(...args);
}

/** Returns the script of a program in the checkout's build, which starts much faster than its source. */
export function builtScript(entry: string): string {
  checkoutCommand();
  return join(root, 'dist', `${entry}.js`);
}
