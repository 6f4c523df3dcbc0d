/** Entry point of a local cluster's supervisor: `supervisor-main.js <cluster> <gantry home>`. */
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../lib/clock.ts';
import { Loop } from '../../lib/loop.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { agentComponentName, type Component } from '../component.ts';
import { withOutboundSettings } from '../host/outbound-settings.ts';
import { ownIdentity } from '../host/process-identity.ts';
import { Supervisor } from '../supervisor.ts';
import { runSupervisor } from '../supervisor-process.ts';
import { clusterHome, readRecord } from './cluster-home.ts';
import { componentsOf } from './components.ts';
import { machinePorts, PortReservations } from './port-reservations.ts';
import { keepRoutes, serviceRangesOf, taskRange } from './routes.ts';

const [name = '', gantryHome = ''] = process.argv.slice(2);
const home = clusterHome(name, { home: '', gantryHome, isRoot: process.getuid?.() === 0 });
const installation = { node: process.execPath, dist: fileURLToPath(new URL('..', import.meta.url)) };
const logger = processLogger('supervisor');

async function currentParts(): Promise<Component[]> {
  const record = await readRecord(home);
  if (!record) return [];
  const nodes = record.nodes.map(({ address }) => address);
  const inCluster = [...record.apiAddresses, ...nodes, taskRange, ...serviceRangesOf(record)];
  return withOutboundSettings(componentsOf(home, record, installation), home, inCluster);
}

const supervisor = new Supervisor(home, { clock: systemClock, logger, self: ownIdentity() });
const routes = keepRoutes(
  () => readRecord(home),
  (node) => supervisor.pidOf(agentComponentName(node)),
  { clock: systemClock, logger },
);
const keptPorts = new PortReservations();
const ports = new Loop({
  name: 'keep ports',
  step: async () => {
    const record = await readRecord(home);
    await keptPorts.keep(record ? machinePorts(record) : []);
  },
  intervalMs: 1000,
  clock: systemClock,
  logger,
});

async function start(): Promise<void> {
  await supervisor.start(await currentParts());
  routes.start();
  ports.start();
}

/** Leaves the components running, because `gantry down` stops them. */
async function stop(): Promise<void> {
  await Promise.all([supervisor.stop(), routes.stop(), ports.stop()]);
}

const reload = async (): Promise<void> => supervisor.setParts(await currentParts());
runSupervisor({ start, reload, handOver: stop, end: stop }, logger);
