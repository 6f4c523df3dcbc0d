/**
 * The Mesos master process: serves the Mesos API to framework schedulers and makes resource offers. Several
 * replicas may run; standbys redirect requests to the leader.
 */

import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { connect } from '../client/http-client.ts';
import { runProcess, terminated } from '../lib/process-lifecycle.ts';
import { processLogger } from '../lib/process-logger.ts';
import { startHeartbeat } from '../lib/work-tracer.ts';
import { type MesosProcessFlags, mesosCommand } from './flags.ts';
import { serveMesos } from './serve.ts';

const component = 'gantry-mesos';

const flags = mesosCommand().parse().opts<MesosProcessFlags>();

async function main(): Promise<void> {
  const logger = processLogger(component);
  const client = connect(await loadConfigFile(flags.kubeconfig));
  const master = await serveMesos({ ...flags, client, logger });
  logger.info({ url: master.url }, 'started');
  await terminated();
  await master.stop();
  client.close();
  logger.info({}, 'stopped');
}

startHeartbeat(process.env);
runProcess(main);
