/** Runs the same Pods through an earlier commit and through the working tree, to find regressions. */
import { parseArgs } from 'node:util';
import { comparisonTable } from '../kit/comparison-table.ts';
import { earlierCommit, workingTree } from '../kit/contenders.ts';
import { parseSizes, runRounds, sizeFlags } from '../kit/pod-rounds.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const usage =
  'usage: npm run bench -- compare COMMIT [--nodes 1000] [--pods 3000] [--gets 10000] [--rounds 3]';

export async function run(args: string[]): Promise<Table> {
  const { values, positionals } = parseArgs({ args, options: sizeFlags, allowPositionals: true });
  const [commit] = positionals;
  if (commit === undefined || positionals.length > 1) throw new UsageError(usage);
  const sizes = parseSizes(values);
  return comparisonTable(await runRounds([await earlierCommit(commit), workingTree], sizes), sizes);
}
