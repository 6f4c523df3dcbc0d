/** The entry point of the process that acts as the agent for all simulated nodes. */

import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { connect } from '../../client/http-client.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { runProcess, terminated } from '../../lib/process-lifecycle.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { startHeartbeat } from '../../lib/work-tracer.ts';
import { simulatedNodesCommand } from './flags.ts';
import { simulatedOvercommit } from './overcommit.ts';
import { simulatedHeartbeats, simulatedTasks } from './simulated-nodes.ts';

const component = 'gantry-simulated-nodes';

const flags = simulatedNodesCommand().parse().opts<{ kubeconfig: string }>();

async function main(): Promise<void> {
  const logger = processLogger(component);
  const client = connect(await loadConfigFile(flags.kubeconfig));
  const abort = new AbortController();
  const work = new ControllerRuntime({ client, component, logger })
    .add(simulatedTasks)
    .add(simulatedHeartbeats)
    .add(simulatedOvercommit)
    .run(abort.signal);
  await terminated();
  abort.abort();
  await work;
  client.close();
}

startHeartbeat(process.env);
runProcess(main);
