/** The command line with which tests start the built CLI. */
import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../..');

/** Node.js 20 otherwise spends 60 ms parsing its bundled CAs, even if a connection trusts only the cluster's CA. */
const skipBundledCas = '--use-openssl-ca';

let isBuilt = false;

/**
 * The `gantry` script searches the sources for changes before every command, which takes a sixth of a command's
 * time, and seconds in a guest. This function lets the script do that once, and then bypasses it.
 */
export function builtCommand(...args: string[]): [string, ...string[]] {
  if (!isBuilt) execFileSync(join(root, 'gantry'), ['version', '--client']);
  isBuilt = true;
  return [process.execPath, skipBundledCas, join(root, 'dist/cli/main.js'), ...args];
}
