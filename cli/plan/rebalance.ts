/** `gantry rebalance`: moves tasks of services to better places, one at a time. */

import { parseDuration } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction, LocalCluster } from '../command.ts';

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

type Objective = LocalCluster['objectiveNames'][number];

const usualMoves = '10';
const usualAims = 'room,spread';
const usualTimeout = '15m';

export const rebalance: CommandFunction<RebalanceOptions> = async (context, args, options) => {
  if (args.length > 0)
    throw new UsageError(`gantry rebalance looks at all nodes: what is ${JSON.stringify(args[0])} for?`);
  const { dryRun = false, timeout = usualTimeout, output, profile } = options;
  if (output !== undefined && (output !== 'json' || !dryRun))
    throw new UsageError('-o: want json, with --dry-run');
  const timeoutMs = parseDuration(timeout, '--timeout');
  const cluster = await context.localCluster();
  const wanted = { ...movesWanted(options, cluster), profile };
  const { client } = await context.session();
  if (dryRun) return cluster.planRebalance({ client, json: output === 'json', ...wanted }, context.io);
  const { clock, signal } = context;
  return cluster.rebalance({ client, clock, signal, timeoutMs, ...wanted }, context.io);
};

/** Throws UsageError. */
export function movesWanted(
  { moves = usualMoves, for: aims = usualAims, allowGaps = false }: RebalanceFlags,
  { objectiveNames }: Pick<LocalCluster, 'objectiveNames'>,
): { atMost: number; objectives: Objective[]; allowGaps: boolean } {
  if (!/^[1-9]\d{0,5}$/.test(moves)) throw new UsageError('--moves: want a whole number, 1 or more');
  const objectives = aims.split(',').map((word) => {
    const name = objectiveNames.find((known) => known === word.trim());
    if (!name)
      throw new UsageError(
        `--for: there is no ${JSON.stringify(word)}: want some of ${objectiveNames.join(', ')}`,
      );
    return name;
  });
  if (objectives.includes('pack') && objectives.includes('even'))
    throw new UsageError('--for: pack and even undo each other: choose one of them');
  return { atMost: Number(moves), objectives, allowGaps };
}
