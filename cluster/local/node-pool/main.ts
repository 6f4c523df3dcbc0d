/**
 * Entry point of the `local-machine` node pool provider: `main.js <cluster> <gantry home>`. Reads the node
 * pool's request as JSON from standard input.
 */
import { text } from 'node:stream/consumers';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { connect } from '../../../client/http-client.ts';
import type { MachineRequest } from '../../../controllers/autoscaling/node-pool/provider/request.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runProcess } from '../../../lib/process-lifecycle.ts';
import { createSimulatedMachine } from '../../../nodeagent/simulated/simulated-nodes.ts';
import { clusterHome, readRecord } from '../cluster-home.ts';
import { deprovisionMachine, provisionMachine } from './local-machine.ts';

const [name = '', gantryHome = ''] = process.argv.slice(2);
const home = clusterHome(name, { home: '', gantryHome, isRoot: process.getuid?.() === 0 });

async function main(): Promise<void> {
  const request = JSON.parse(await text(process.stdin)) as MachineRequest;
  const record = await readRecord(home);
  const isSimulated = (record?.simulated ?? 0) > 0;
  if (!isSimulated) {
    const act = request.do === 'provision' ? provisionMachine : deprovisionMachine;
    await act(request, { home, clock: systemClock });
    return;
  }
  // Releasing a simulated machine needs no work: the machine is only a Node object, which the node pool
  // controller deletes.
  if (request.do === 'release') return;
  const client = connect(await loadClusterConfig([home.kubeconfigFile]));
  await createSimulatedMachine(client, request);
  client.close();
}

runProcess(main);
