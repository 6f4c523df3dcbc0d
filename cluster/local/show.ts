/** What `up -f` shows at the end: the jobs, their tasks, the nodes they are on, and what to type next. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { clusterNameWords } from '../cluster-names.ts';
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
  // `job.gantry.dev/web` as a person writes it.
  const first = applied[0]?.replace('.gantry.dev/', '/') ?? 'nodes';
  // In a checkout, the command is here and not on the PATH.
  const gantry = existsSync('gantry') ? './gantry' : 'gantry';
  const next = [
    `${gantry} get tasks -w`,
    `${gantry} describe ${first}`,
    'kubectl get gj,gt,nodes',
    `${gantry} down${clusterNameWords(home.name)}`,
  ];
  output.out(`\n${stdout}\n\nNext:  ${next.join('     ')}\n`);
}
