/**
 * Gives a server without a node agent routes to tasks. Its controllers need them to run Probes and to send
 * notifications to Services. On other machines the agent maintains these routes.
 */
import { nodeRanges, readNodeRanges } from '../../api/kinds/nodes/node-ranges.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { withClient } from '../../client/http-client.ts';
import { allAddresses, familySyntax } from '../../nodeagent/network/ip-family.ts';
import { ensureDirectRoutes } from '../../nodeagent/network/routes/node-routes.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';

/** Brings the routes in line with the nodes' task CIDRs. Leaves them unchanged while the API is down. */
export async function syncServerRoutes(
  home: MachineHome,
  machine: MachineRecord,
  signal: AbortSignal,
): Promise<void> {
  const config = await loadConfigFile(kubeconfigIn(home, 'controllers'));
  await withClient(config, async (client) => {
    const { data } = await client.get(ConfigMap, nodeRanges, { signal });
    for (const address of allAddresses(machine))
      await ensureDirectRoutes(readNodeRanges(data), familySyntax(address).family);
  }).catch(undefinedIf('NotFound', 'ServiceUnavailable'));
}
