/**
 * `routed-node.ts DIRECTORY NAME` runs in the network namespace of a node created by node-networks.ts. It
 * installs routes to the other nodes, as an agent does, and starts a task that responds with the client's
 * address. `routed-node.ts DIRECTORY NAME leave` removes the node's network configuration.
 */
import { join } from 'node:path';
import type { NodeRange } from '../../../api/kinds/nodes/node-ranges.ts';
import { systemClock } from '../../../lib/clock.ts';
import { stderrLogger } from '../../../lib/stderr-logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { claimNetwork, removeNodeNetwork } from '../../../nodeagent/network/remove-network.ts';
import { linkMtu, NodeRoutes } from '../../../nodeagent/network/routes/node-routes.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';

export const nodes: readonly NodeRange[] = [
  { node: 'n1', range: '10.64.0.0/24', address: '192.0.2.2' },
  { node: 'n2', range: '10.64.1.0/24', address: '192.0.2.3' },
  { node: 'far', range: '10.64.2.0/24', address: '198.51.100.2' },
];

async function run(directory: string, name: string): Promise<void> {
  const own = nodes.find(({ node }) => node === name)!;
  const others = nodes.filter((each) => each !== own);
  const ranges = { own: [own.range], others, isLive: true, onChange: () => {}, copy: async () => {} };
  const options = { ranges, address: own.address, mode: 'auto', logger: stderrLogger } as const;
  await claimNetwork(join(directory, name));
  const routes = new NodeRoutes({ ...options, clock: systemClock });
  await routes.start();
  await routes.stop();
  const networks = new TaskNetworks({
    runDirectory: join(directory, name),
    subnets: () => (routes.range ? [routes.range] : []),
    masquerades: () => routes.masquerades,
    mtu: await linkMtu(own.address),
  });
  const { namespace, address } = await networks.ensure('task', { ports: [] });
  for (const [port, answer] of [
    [80, 'echo $SOCAT_PEERADDR'],
    [81, 'head -c 1000000 /dev/zero'],
  ]) {
    const server = `socat TCP-LISTEN:${port},fork,reuseaddr SYSTEM:'${answer}' <&- >&- 2>&- &`;
    await runCommand('nsenter', [`--net=${namespace.path}`, 'sh', '-c', server]);
  }
  process.stdout.write(address);
}

if (process.argv[1] === import.meta.filename) {
  const [directory = '', name = '', isLeaving] = process.argv.slice(2);
  if (isLeaving) await removeNodeNetwork(join(directory, name));
  else await run(directory, name);
}
