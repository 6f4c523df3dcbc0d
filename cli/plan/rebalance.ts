/** `gantry rebalance`: moves service tasks to better nodes, one at a time. */

import { parseDuration } from '../../lib/terminal/age.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  type ObjectiveName,
  objectiveNames,
  planRebalance,
  type RebalanceRun,
  rebalance as runRebalance,
} from '../../operations/plan/rebalance.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { jsonText, printWarnings } from '../output/report.ts';
import { moveText, rebalancePlanData, rebalancePlanText, rebalanceResultText } from './rebalance-report.ts';

export interface RebalanceFlags {
  moves?: string;
  for?: string;
  allowGaps?: boolean;
}

interface RebalanceOptions extends RebalanceFlags {
  dryRun?: boolean;
  timeout?: string;
  output?: string;
  profile?: string;
}

const usualMoves = '10';
const usualAims = 'room,spread';
const usualTimeout = '15m';

export const rebalance: CommandFunction<RebalanceOptions> = async (context, _args, options) => {
  const { dryRun = false, timeout = usualTimeout, output, profile } = options;
  if (output !== undefined && (output !== 'json' || !dryRun))
    throw new UsageError('-o: only json is supported, and it requires --dry-run');
  const timeoutMs = parseDuration(timeout, '--timeout');
  if (dryRun) return printRebalancePlan(context, { ...options, json: output === 'json' });
  const wanted = parseRebalanceFlags(options);
  const { client } = await context.session();
  const { clock, signal, io } = context;
  return rebalanceAndReport({ client, clock, signal, timeoutMs, profile, ...wanted }, io);
};

/** Runs the rebalance and prints each move. Returns exit code 1 if a move failed or the command was interrupted. */
export async function rebalanceAndReport(
  run: Omit<RebalanceRun, 'onWarning' | 'onMove'>,
  io: Output,
): Promise<number> {
  const result = await runRebalance({
    ...run,
    onWarning: printWarnings(io),
    onMove: (outcome) => (outcome.moved ? io.out(moveText(outcome)) : io.err(moveText(outcome))),
  });
  io.out(rebalanceResultText(result, run));
  return result.failed > 0 || run.signal.aborted ? 1 : 0;
}

export async function printRebalancePlan(
  { session, io }: CommandContext,
  { json, profile, ...flags }: RebalanceFlags & { json: boolean; profile?: string },
): Promise<number> {
  const wanted = parseRebalanceFlags(flags);
  const { client } = await session();
  const plan = await planRebalance({ client, profile, onWarning: printWarnings(io), ...wanted });
  io.out(json ? jsonText(rebalancePlanData(plan)) : rebalancePlanText(plan, wanted));
  return 0;
}

/** Parses the rebalance flags. Throws UsageError if they are invalid. */
function parseRebalanceFlags({
  moves = usualMoves,
  for: aims = usualAims,
  allowGaps = false,
}: RebalanceFlags): {
  atMost: number;
  objectives: ObjectiveName[];
  allowGaps: boolean;
} {
  if (!/^[1-9]\d{0,5}$/.test(moves)) throw new UsageError('--moves: expected a positive integer');
  const objectives = aims.split(',').map((word) => {
    const name = objectiveNames.find((known) => known === word.trim());
    if (!name)
      throw new UsageError(
        `--for: unknown objective ${JSON.stringify(word)}; expected one or more of ${objectiveNames.join(', ')}`,
      );
    return name;
  });
  if (objectives.includes('pack') && objectives.includes('even'))
    throw new UsageError('--for: the objectives "pack" and "even" are mutually exclusive');
  return { atMost: Number(moves), objectives, allowGaps };
}
