/**
 * Runs the same Pods through kube-apiserver and kube-scheduler, which must be on the PATH, and through Gantry.
 *
 *   npm run bench -- kube [--commit COMMIT] [--floor] [--nodes 1000] [--pods 3000] [--gets 10000] [--rounds 3]
 *
 * `--commit` adds an earlier commit as a contender, and `--floor` a server that only stores and returns Pods.
 */
import { parseArgs } from 'node:util';
import { comparisonTable } from '../kit/comparison-table.ts';
import { earlierCommit, floor, kubernetes, workingTree } from '../kit/contenders.ts';
import { checkKubernetesPrograms } from '../kit/kubernetes-programs.ts';
import { parseSizes, runRounds, sizeFlags } from '../kit/pod-rounds.ts';
import type { Table } from '../kit/table.ts';

export async function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({
    args,
    options: { ...sizeFlags, commit: { type: 'string' }, floor: { type: 'boolean' } },
  });
  const sizes = parseSizes(values);
  await checkKubernetesPrograms();
  const earlier = values.commit === undefined ? [] : [await earlierCommit(values.commit)];
  const contenders = [kubernetes, ...earlier, ...(values.floor ? [floor] : []), workingTree];
  return comparisonTable(await runRounds(contenders, sizes), sizes);
}
