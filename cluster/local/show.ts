/** Prints the summary at the end of `gantry up -f`: jobs, tasks, nodes, URLs, and suggested next commands. */

import { existsSync } from 'node:fs';
import { kindsWith } from '../../api/kinds/names.ts';
import { resourcesWith } from '../../api/kinds/resources-by-trait.ts';
import { mayHaveUrls, ownsJob } from '../../api/kinds/traits.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { someNames } from '../../lib/name-list.ts';
import { clusterNameFlag } from '../cluster-names.ts';
import type { Output } from '../output.ts';
import type { ClusterHome } from './cluster-home.ts';
import { awaitLocalUrls, urlParagraph } from './host-ports/local-urls.ts';
import type { ObjectCommands } from './up-options.ts';

export async function showApplied(
  applied: readonly string[],
  client: Client,
  {
    home,
    commands,
    output,
    clock,
  }: { home: ClusterHome; clock: Clock; commands: ObjectCommands; output: Output },
): Promise<void> {
  output.out('\n');
  await commands.get(home.kubeconfigFile, 'jobs,tasks,nodes');
  output.out(urlParagraph(await awaitLocalUrls(home, await entryPoints(applied, client), { clock })));
  // Shorten `job.gantry.dev/web` to `job/web`.
  const first = applied[0]?.replace('.gantry.dev/', '/') ?? 'nodes';
  // In a source checkout, the `gantry` script is in the current directory and not on the PATH, so suggest
  // `./gantry`.
  const gantry = existsSync('gantry') ? './gantry' : 'gantry';
  const prefixes = kindsWith(ownsJob).map(prefixOf);
  const starting = applied.filter((name) => prefixes.some((prefix) => name.startsWith(prefix)));
  if (starting.length > 0)
    output.out(
      `\n${someNames(starting)} may still be starting; to wait, run '${gantry} apply --wait -f FILE'\n`,
    );
  const next = [
    `${gantry} get tasks -w`,
    `${gantry} describe ${first}`,
    'kubectl get gj,gt,nodes',
    `${gantry} down${clusterNameFlag(home.name)}`,
  ];
  output.out(`\nNext:  ${next.join('     ')}\n`);
}

function prefixOf({ kind, group }: { kind: string; group: string }): string {
  return `${kind.toLowerCase()}${group && `.${group}`}/`;
}

/** Reads the applied objects that can have URLs. Their names are such as `ingress.networking.k8s.io/web`. */
async function entryPoints(applied: readonly string[], client: Client): Promise<KubeObject[]> {
  // Show the URLs of Ingresses and routes before those of Services.
  const lists = resourcesWith(mayHaveUrls)
    .reverse()
    .map(async (resource) => {
      const { apiVersion, kind } = resource;
      const prefix = prefixOf(resource);
      if (!applied.some((name) => name.startsWith(prefix))) return [];
      const { items } = await client.list(resource);
      return items
        .filter(({ metadata }) => applied.includes(prefix + metadata.name))
        .map((item) => ({ ...item, apiVersion, kind }));
    });
  return (await Promise.all(lists)).flat();
}
