/** `gantry plan maintenance`: shows the order and duration of a NodeMaintenance. */
import { NodeMaintenance } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import { durationMs, humanDuration } from '../../lib/duration.ts';
import { formatTable, header } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { desiredObjects } from '../../operations/apply/manifest-objects.ts';
import {
  dryRunMaintenance,
  type MaintenancePlan,
  planMaintenance,
} from '../../operations/plan/maintenance-plan.ts';
import type { CommandContext } from '../command.ts';
import type { FileOptions } from '../manifests/manifest-files.ts';
import { readManifests } from '../manifests/source-manifests.ts';
import { jsonText, printWarnings } from '../output/report.ts';

interface MaintenanceFlags extends Omit<FileOptions, 'profile'> {
  profile?: string;
  nodeTime?: string;
  json: boolean;
}

export async function printMaintenancePlan(
  context: CommandContext,
  names: readonly string[],
  flags: MaintenanceFlags,
): Promise<MaintenancePlan> {
  const { io, clock } = context;
  const { nodeTime, profile } = flags;
  const nodeMs = nodeTime === undefined ? undefined : durationMs(nodeTime);
  if (nodeTime !== undefined && !nodeMs)
    throw new UsageError(
      `--node-time must be a positive duration such as 10m, got ${JSON.stringify(nodeTime)}`,
    );
  const maintenance = await readMaintenance(context, names, flags);
  const { client } = await context.session();
  const plan = await planMaintenance(maintenance, {
    client,
    clock,
    nodeMs,
    profile,
    onWarning: printWarnings(io),
  });
  io.out(flags.json ? jsonText(plan) : planText(plan));
  return plan;
}

async function readMaintenance(
  context: CommandContext,
  names: readonly string[],
  flags: MaintenanceFlags,
): Promise<NodeMaintenance> {
  if (names.length !== (flags.filename?.length ? 0 : 1))
    throw new UsageError('specify one NodeMaintenance: gantry plan maintenance NAME, or -f FILE');
  const session = await context.session();
  if (names[0] !== undefined)
    return session.client.get(NodeMaintenance, { name: names[0].replace(/^nodemaintenances?\//, '') });
  const manifests = await readManifests(context, { ...flags, profile: undefined });
  const objects = (await desiredObjects(manifests, session, {})).filter(
    ({ object }) => object.kind === NodeMaintenance.kind,
  );
  if (objects.length !== 1)
    throw new UsageError(`expected one NodeMaintenance in the manifest, found ${objects.length}`);
  return dryRunMaintenance(session.client, objects[0]!.object as Draft<NodeMaintenance>);
}

function planText({ batches, blocked, secondsPerNode, endTime }: MaintenancePlan): string {
  const notes = [
    ...batches.flatMap(({ downtime }, index) =>
      downtime.map((task) => `task ${task} would be down during batch ${index + 1}\n`),
    ),
    ...blocked.map(({ name, message }) => `node ${name} cannot start: ${message}\n`),
  ].join('');
  if (batches.length === 0) return notes || 'spec.nodeSelector matches no node\n';
  const rows = batches.map(({ startTime, nodes }, index) => [String(index + 1), startTime, nodes.join(',')]);
  const duration = humanDuration(Date.parse(endTime) - Date.parse(batches[0]!.startTime));
  const summary = `at ${humanDuration(secondsPerNode * 1000)} per node (--node-time), these batches would take ${duration} and end at ${endTime}`;
  return `${formatTable([header(['batch', 'start', 'nodes']), ...rows])}${summary}\n${notes}`;
}
