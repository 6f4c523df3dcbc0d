/**
 * Installs `local-machine`, a program that creates nodes on this host. A node pool in a local cluster selects
 * the program with `provision: {command: [local-machine]}`.
 */

import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import type { ClusterHome } from '../cluster-home.ts';

const programName = 'local-machine';

/**
 * Writes the `local-machine` script to the cluster's machine-providers directory. Users can add their own
 * provider programs there.
 */
export async function installProvider(home: ClusterHome, root: string): Promise<void> {
  await mkdir(home.machineProviders, { recursive: true, mode: 0o755 });
  const entry = join(root, 'dist/cluster/pool/main.js');
  const words = [process.execPath, entry, home.name, join(home.directory, '..')].map(shellQuoted);
  const file = join(home.machineProviders, programName);
  await writeFile(file, `#!/bin/sh\nexec ${words.join(' ')}\n`);
  await chmod(file, 0o755);
}
