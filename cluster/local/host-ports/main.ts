/**
 * Entry point of the process that forwards ports of the machine to the cluster: `main.js <kubeconfig> <state file>`.
 *
 * For a rootless cluster, GANTRY_ENTER is a JSON list of the words that run a command in the cluster's namespaces, and
 * GANTRY_CLUSTER_PORTS lists the TCP ports on which components listen at 127.0.0.1 there, separated by commas.
 */

import { dirname, join } from 'node:path';
import { loadConfigFile } from '../../../client/access/kubeconfig.ts';
import { connect } from '../../../client/http-client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runProcess, terminated } from '../../../lib/process-lifecycle.ts';
import { processLogger } from '../../../lib/process-logger.ts';
import { startHeartbeat } from '../../../lib/work-tracer.ts';
import { type Forward, forwardDirectly } from './forwarder.ts';
import { listenOn } from './listeners.ts';
import { runPublisher } from './publisher.ts';
import { Relay } from './relay.ts';

const [entry = '', kubeconfig = '', stateFile = ''] = process.argv.slice(1);
/** Derived from the kubeconfig's path, because a supervisor of an earlier version may start this program. */
const recordFile = join(dirname(kubeconfig), '..', 'cluster.json');

async function main(): Promise<void> {
  const { GANTRY_ENTER: words = '[]', GANTRY_CLUSTER_PORTS: clusterPorts = '' } = process.env;
  const enter = JSON.parse(words) as string[];
  if (enter.length === 0) return publish(forwardDirectly(systemClock));
  const script = join(dirname(entry), 'relay-main.js');
  const relay = new Relay([...enter, process.execPath, ...process.execArgv, script]);
  const ip = '127.0.0.1';
  for (const port of clusterPorts.split(',').filter(Boolean).map(Number))
    void relay.forward(await listenOn({ ip, hostPort: port, protocol: 'tcp' }), { hosts: [ip], port });
  await Promise.race([publish(relay.forward), relay.ended]);
  await relay.stop();
}

async function publish(forward: Forward): Promise<void> {
  const logger = processLogger('gantry-host-ports');
  const client = connect(await loadConfigFile(kubeconfig));
  await runPublisher({ client, forward, logger, recordFile, stateFile }, terminated());
  client.close();
}

startHeartbeat(process.env);
runProcess(main);
