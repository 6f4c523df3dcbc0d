/** Finds the URLs that commands print for a local cluster. Any other cluster has none. */

import { withLocalPort } from '../../api/kinds/networking/localhost.ts';
import type { Application } from '../../api/kinds/resources.ts';
import { hasHostPorts } from '../../api/kinds/services/host-ports.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { ClusterHome } from '../../cluster/local/cluster-home.ts';
import {
  awaitLocalUrls,
  type LocalUrls,
  mayHaveLocalUrls,
  readLocalUrls,
  urlParagraph,
} from '../../cluster/local/host-ports/local-urls.ts';
import type { CommandContext } from '../command.ts';
import { localClusterOf, servingHomeOf } from '../compose/local-target.ts';

async function homeOf(context: CommandContext): Promise<ClusterHome | undefined> {
  return (await localClusterOf(context))?.home ?? servingHomeOf(context);
}

/** For objects that the command has just written. Waits until their ports are open. */
export async function localUrlsOf(
  context: CommandContext,
  objects: readonly KubeObject[],
): Promise<LocalUrls[]> {
  const home = objects.some(mayHaveLocalUrls) && (await homeOf(context));
  return home ? awaitLocalUrls(home, objects, context) : [];
}

/** Leaves out the ports of a Compose project, which are printed once they answer. */
export async function printLocalUrls(context: CommandContext, applied: readonly KubeObject[]): Promise<void> {
  const objects = applied.filter((object) => !hasHostPorts(object));
  const text = urlParagraph(await localUrlsOf(context, objects));
  if (text) context.io.out(text);
}

export async function allLocalUrls(context: CommandContext): Promise<LocalUrls[]> {
  const home = await homeOf(context);
  return home ? readLocalUrls(home) : [];
}

/** Returns the URLs in an application's status with their local ports, or else the URLs of its Services. */
export function applicationUrls(
  { status: { urls = [], objects = [] } }: Application,
  entries: readonly LocalUrls[],
): string[] {
  const own = entries.filter((entry) =>
    objects.some(
      ({ kind, namespace, name }) =>
        kind === entry.kind && namespace === entry.namespace && name === entry.name,
    ),
  );
  const local = own.flatMap((entry) => entry.urls);
  return urls.length > 0 ? urls.map((url) => withLocalPort(url, local)) : local;
}
