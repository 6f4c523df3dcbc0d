/**
 * `gantry plan`: what would be placed where, whom it would displace, and what would stay pending and why: of a
 * manifest (-f), or of what runs if nodes were drained or lost; which moves would gain something; and which jobs should
 * request more or less. Changes nothing.
 */

import { UsageError } from '../../lib/usage-error.ts';
import { wantedObjects } from '../../operations/apply/manifest-objects.ts';
import type { CommandFunction } from '../command.ts';
import { type FileOptions, readManifests } from '../manifests/manifest-files.ts';
import { movesWanted, type RebalanceFlags } from './rebalance.ts';

export interface PlanOptions extends FileOptions, RebalanceFlags {
  output?: string;
  profile?: string;
  allNamespaces?: boolean;
}

export const plan: CommandFunction<PlanOptions> = async (context, args, options) => {
  const { output, profile } = options;
  if (output !== undefined && output !== 'json')
    throw new UsageError(`unknown output ${JSON.stringify(output)}: want json`);
  const json = output === 'json';
  if (args[0] === 'rebalance') {
    if (args.length > 1) throw new UsageError(`plan rebalance looks at all nodes, not at ${args[1]} alone`);
    const cluster = await context.localCluster();
    const wanted = movesWanted(options, cluster);
    const { client } = await context.session();
    return cluster.planRebalance({ client, json, profile, ...wanted }, context.io);
  }
  if (args[0] === 'resize') {
    const { planResize } = await import('../jobs/plan-resize.ts');
    return planResize(context, { names: args.slice(1), allNamespaces: options.allNamespaces === true, json });
  }
  if (args.length > 0) {
    const { client } = await context.session();
    const { planLoss } = await context.localCluster();
    return planLoss({ client, json, profile, ...lossOf(args) }, context.io);
  }
  const manifests = await readManifests(context, options);
  const session = await context.session();
  const wanted = await wantedObjects(manifests, session, options);
  const { plan: answer } = await context.localCluster();
  return answer({ client: session.client, wanted, json, profile }, context.io);
};

function lossOf([kind = '', ...targets]: readonly string[]): { kind: 'drain' | 'lose'; targets: string[] } {
  if (kind !== 'drain' && kind !== 'lose')
    throw new UsageError(
      `cannot plan ${JSON.stringify(kind)}: want -f FILE, drain NODE, lose NODE|LABEL=VALUE, rebalance or resize`,
    );
  const named = targets.map((target) => target.replace(/^(nodes?|no)\//, ''));
  if (named.length === 0) throw new UsageError(`say which: gantry plan ${kind} NODE, or LABEL=VALUE`);
  return { kind, targets: named };
}
