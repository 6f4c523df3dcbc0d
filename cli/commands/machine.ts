/** Implements the commands `gantry server`, `gantry join`, `gantry upgrade` and `gantry leave`. */
import {
  join as joinCluster,
  leave as leaveCluster,
  server as start,
} from '../../cluster/install/commands.ts';
import type { LeaveFlags } from '../../cluster/install/leave.ts';
import type { JoinFlags, MachineFlags, ServerFlags } from '../../cluster/install/machine-flags.ts';
import { upgrade as upgradeCluster } from '../../cluster/upgrade/commands.ts';
import type { UpgradeFlags } from '../../cluster/upgrade/upgrade-cluster.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { untilInterrupted } from '../until-interrupted.ts';

/** How long the command may take to shut down all of its processes in order after Ctrl-C. */
const endMs = 30_000;

export const server: CommandFunction<ServerFlags> = (context, _args, flags) =>
  run(context, flags, () => start(flags, context));

export const join: CommandFunction<JoinFlags> = (context, [address], flags) =>
  run(context, flags, () => joinCluster(address, flags, context));

export const leave: CommandFunction<LeaveFlags> = (context, _args, flags) =>
  run(context, {}, () => leaveCluster(flags, context));

export const upgrade: CommandFunction<UpgradeFlags> = async (context, _args, flags) => {
  const { client, requestNode } = await context.session();
  return run(context, {}, () => upgradeCluster(flags, { ...context, client, requestAgent: requestNode }));
};

/**
 * Runs `body` and handles Ctrl-C. With --foreground, the command gets extra time after Ctrl-C, so that it can
 * stop its child processes before it exits.
 */
function run(
  context: CommandContext,
  { foreground }: Pick<MachineFlags, 'foreground'>,
  body: () => Promise<number>,
): Promise<number> {
  if (!foreground) return untilInterrupted(body(), context, 'run the same command again to continue');
  context.setExitTimeout(endMs);
  return body();
}
