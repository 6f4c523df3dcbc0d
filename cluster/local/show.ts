/** Prints the summary at the end of `gantry up -f`: jobs, tasks, nodes, and suggested next commands. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { clusterNameFlag } from '../cluster-names.ts';
import type { Output } from '../output.ts';
import type { ClusterHome } from './cluster-home.ts';

export async function showApplied(
  applied: readonly string[],
  { home, root, output }: { home: ClusterHome; root: string; output: Output },
): Promise<void> {
  const args = ['--kubeconfig', home.kubeconfigFile, 'get', 'jobs,tasks,nodes', '-o', 'wide'];
  const { stdout } = await execa(process.execPath, [join(root, 'dist/cli/main.js'), ...args], {
    stderr: 'inherit',
  });
  // Shorten `job.gantry.dev/web` to `job/web`.
  const first = applied[0]?.replace('.gantry.dev/', '/') ?? 'nodes';
  // In a source checkout, the `gantry` script is in the current directory and not on the PATH, so suggest
  // `./gantry`.
  const gantry = existsSync('gantry') ? './gantry' : 'gantry';
  const next = [
    `${gantry} get tasks -w`,
    `${gantry} describe ${first}`,
    'kubectl get gj,gt,nodes',
    `${gantry} down${clusterNameFlag(home.name)}`,
  ];
  output.out(`\n${stdout}\n\nNext:  ${next.join('     ')}\n`);
}
