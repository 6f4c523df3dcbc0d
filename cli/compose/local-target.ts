/** Finds out whether a command's cluster is a local cluster on this machine. */
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type ClusterRecord, readRecord } from '../../cluster/local/cluster-home.ts';
import { existingHome } from '../../cluster/local/commands.ts';
import type { CommandContext } from '../command.ts';

export async function localClusterOf(context: CommandContext): Promise<ClusterRecord | undefined> {
  const { contextName } = await context.session();
  if (contextName === undefined) return undefined;
  const home = await existingHome({ context: contextName }, context).catch(undefinedIfNotFound);
  return home && readRecord(home);
}
