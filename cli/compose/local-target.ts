/** Finds out whether a command's cluster is a local cluster on this machine. */
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Dial } from '../../client/transport/node-request.ts';
import { type ClusterHome, type ClusterRecord, readRecord } from '../../cluster/local/cluster-home.ts';
import { allHomes, existingHome } from '../../cluster/local/commands.ts';
import { dialInside } from '../../cluster/local/rootless/dial.ts';
import { runningSupervisor } from '../../cluster/supervisor-control.ts';
import type { CommandContext } from '../command.ts';

export interface LocalTarget {
  home: ClusterHome;
  record: ClusterRecord;
}

/** Only the administrator's context, which `gantry up` has written, counts as local. */
export async function localClusterOf(context: CommandContext): Promise<LocalTarget | undefined> {
  const { contextName, server } = await context.session();
  if (contextName === undefined) return undefined;
  const home = await existingHome({ context: contextName }, context).catch(undefinedIfNotFound);
  const record = home && (await readRecord(home));
  // A kubeconfig from another machine can have a context of the same name.
  return home && record && serves(record, server) ? { home, record } : undefined;
}

/** Returns the running local cluster that the command talks to, with any user's context. */
export async function servingHomeOf(context: CommandContext): Promise<ClusterHome | undefined> {
  const { server } = await context.session();
  for (const home of await allHomes(context)) {
    const record = await readRecord(home).catch(() => undefined);
    if (record && serves(record, server) && (await runningSupervisor(home))) return home;
  }
  return undefined;
}

function serves({ apiAddresses, apiPort }: ClusterRecord, server: string | undefined): boolean {
  return apiAddresses.some((address) => server === `https://${address}:${apiPort}`);
}

/** Returns how to connect to the nodes of a rootless cluster, and undefined for any other. */
export async function nodeDialOf(context: CommandContext): Promise<Dial | undefined> {
  const local = process.platform === 'linux' ? await localClusterOf(context) : undefined;
  return local?.record.rootless ? dialInside(local.home) : undefined;
}
