/** Prints the summary at the end of `gantry up -f`: jobs, tasks, nodes, and suggested next commands. */
import { existsSync } from 'node:fs';
import { clusterNameFlag } from '../cluster-names.ts';
import type { Output } from '../output.ts';
import type { ClusterHome } from './cluster-home.ts';
import type { ObjectCommands } from './up-options.ts';

export async function showApplied(
  applied: readonly string[],
  { home, commands, output }: { home: ClusterHome; commands: ObjectCommands; output: Output },
): Promise<void> {
  output.out('\n');
  await commands.get(home.kubeconfigFile, 'jobs,tasks,nodes');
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
  output.out(`\nNext:  ${next.join('     ')}\n`);
}
