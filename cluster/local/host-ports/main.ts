/**
 * Entry point of the process that forwards ports of the machine to Services: `main.js <kubeconfig> <state file>`.
 *
 * For a rootless cluster, GANTRY_ENTER is a JSON list of the words that run a command in the cluster's namespaces, and
 * GANTRY_CLUSTER_PORTS lists the TCP ports on which components listen at 127.0.0.1 there, separated by commas.
 */
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { Service } from '../../../api/kinds/resources.ts';
import { loadConfigFile } from '../../../client/access/kubeconfig.ts';
import { connect } from '../../../client/http-client.ts';
import { Informer } from '../../../client/informer.ts';
import { systemClock } from '../../../lib/clock.ts';
import { Loop } from '../../../lib/loop.ts';
import { runProcess, terminated } from '../../../lib/process-lifecycle.ts';
import { processLogger } from '../../../lib/process-logger.ts';
import { startHeartbeat } from '../../../lib/work-tracer.ts';
import { writeJson } from '../../host/json-file.ts';
import { type Forward, forwardDirectly } from './forwarder.ts';
import { listenOn } from './listeners.ts';
import { OpenPorts } from './open-ports.ts';
import type { PortState } from './port-states.ts';
import { Relay } from './relay.ts';

const [kubeconfig = '', stateFile = ''] = process.argv.slice(2);

async function main(): Promise<void> {
  const { GANTRY_ENTER: words = '[]', GANTRY_CLUSTER_PORTS: clusterPorts = '' } = process.env;
  const enter = JSON.parse(words) as string[];
  if (enter.length === 0) return publish(forwardDirectly(systemClock));
  const script = fileURLToPath(new URL('relay-main.js', import.meta.url));
  const relay = new Relay([...enter, process.execPath, ...process.execArgv, script]);
  const ip = '127.0.0.1';
  for (const port of clusterPorts.split(',').filter(Boolean).map(Number))
    void relay.forward(await listenOn({ ip, hostPort: port, protocol: 'tcp' }), { hosts: [ip], port });
  await Promise.race([publish(relay.forward), relay.ended]);
  await relay.stop();
}

async function publish(forward: Forward): Promise<void> {
  const logger = processLogger('gantry-host-ports');
  await mkdir(dirname(stateFile), { recursive: true, mode: 0o711 });
  await rm(stateFile, { force: true });
  const client = connect(await loadConfigFile(kubeconfig));
  const services = new Informer({ client, resource: Service, logger });
  const ports = new OpenPorts(forward);
  let written: PortState[] = [];
  const step = async (): Promise<void> => {
    const states = await ports.sync(services.cache.list());
    if (isDeepStrictEqual(states, written)) return;
    await writeJson(stateFile, states);
    written = states;
    for (const { namespace, service, problem } of states)
      if (problem) logger.warn({ namespace, service }, problem);
  };
  const loop = new Loop({ name: 'open host ports', step, intervalMs: 1000, logger }).start();
  services.onChange(() => loop.wake());
  services.start();
  await terminated();
  await Promise.all([loop.stop(), services.stop()]);
  await ports.sync([]);
  await rm(stateFile, { force: true });
  client.close();
}

startHeartbeat(process.env);
runProcess(main);
