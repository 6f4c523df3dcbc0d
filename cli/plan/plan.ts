/**
 * `gantry plan`: simulates scheduling without changing anything. It can simulate applying a manifest (-f),
 * draining nodes or losing nodes. The output shows where tasks would be placed and which other tasks would be
 * preempted. It also shows which tasks would stay pending, and why.
 *
 * The command can also preview a rebalancing of tasks across nodes, node maintenance, and changes to resource requests.
 */

import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { desiredObjects } from '../../operations/apply/manifest-objects.ts';
import { type LossOptions, planLoss } from '../../operations/plan/loss-plan.ts';
import { type PlannedTask, planManifest } from '../../operations/plan/manifest-plan.ts';
import type { CommandFunction } from '../command.ts';
import { manifestClient } from '../manifests/manifest-client.ts';
import type { FileOptions } from '../manifests/manifest-files.ts';
import { readManifests } from '../manifests/source-manifests.ts';
import { jsonText, printWarnings, wantsJson } from '../output/report.ts';
import { lossPlanData, lossPlanText } from './loss-report.ts';
import { manifestPlanData, manifestPlanText } from './manifest-report.ts';
import { printRebalancePlan, type RebalanceFlags } from './rebalance.ts';

export interface PlanOptions extends Omit<FileOptions, 'profile'>, RebalanceFlags {
  output?: string;
  profile?: string;
  allNamespaces?: boolean;
  nodeTime?: string;
}

/** The command's exit code if the plan shows that a task would stay pending or wait in its queue. */
const exitCodePending = 2;

export const plan: CommandFunction<PlanOptions> = async (context, args, options) => {
  const { io, clock } = context;
  const { profile } = options;
  const json = wantsJson(options.output);
  if (args[0] === 'maintenance') {
    const { printMaintenancePlan } = await import('./maintenance.ts');
    const { blocked } = await printMaintenancePlan(context, args.slice(1), { ...options, json });
    return blocked.length > 0 ? exitCodePending : 0;
  }
  if (options.nodeTime !== undefined)
    throw new UsageError("--node-time applies only to 'gantry plan maintenance'");
  if (args[0] === 'rebalance') {
    if (args.length > 1)
      throw new UsageError(`plan rebalance considers all nodes and takes no arguments, got ${args[1]}`);
    return printRebalancePlan(context, { ...options, json });
  }
  if (args[0] === 'resize') {
    const { printResizePlan } = await import('../jobs/plan-resize.ts');
    return printResizePlan(context, {
      names: args.slice(1),
      allNamespaces: options.allNamespaces === true,
      json,
    });
  }
  if (args.length > 0) {
    const { client } = await context.session();
    return printLossPlan({ client, json, profile, ...lossOf(args) }, io);
  }
  // Here --profile names a scheduling profile, so it must not select a Compose profile.
  const manifests = await readManifests(context, { ...options, profile: undefined });
  const session = await context.session();
  const wanted = await desiredObjects(manifests, session, options);
  const client = manifestClient(session, wanted, io);
  const result = await planManifest({ client, clock, wanted, profile, onWarning: printWarnings(io) });
  io.out(json ? jsonText(manifestPlanData(result)) : manifestPlanText(result));
  return result.placementPlanned && (result.queued > 0 || result.tasks.some(isPending)) ? exitCodePending : 0;
};

/** Prints what would happen to tasks if the given nodes were drained or lost. Returns the exit code. */
export async function printLossPlan(
  { json, ...options }: Omit<LossOptions, 'onWarning'> & { json: boolean },
  io: Output,
): Promise<number> {
  const result = await planLoss({ ...options, onWarning: printWarnings(io) });
  io.out(json ? jsonText(lossPlanData(result)) : lossPlanText(result));
  return result.tasks.some(isPending) ? exitCodePending : 0;
}

function isPending({ node }: PlannedTask): boolean {
  return node === undefined;
}

function lossOf([kind = '', ...targets]: readonly string[]): { kind: 'drain' | 'lose'; targets: string[] } {
  if (kind !== 'drain' && kind !== 'lose')
    throw new UsageError(
      `cannot plan ${JSON.stringify(kind)}: expected -f FILE, drain NODE, lose NODE|LABEL=VALUE (simulates node failure), maintenance, rebalance or resize`,
    );
  const named = targets.map((target) => target.replace(/^(nodes?|no)\//, ''));
  if (named.length === 0)
    throw new UsageError(`specify the nodes by name or label: gantry plan ${kind} NODE|LABEL=VALUE`);
  return { kind, targets: named };
}
