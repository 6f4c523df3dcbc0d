/**
 * Entry point of a local cluster's supervisor: `supervisor-main.js <cluster> <gantry home>`. SIGHUP reloads
 * cluster.json.
 */
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../lib/clock.ts';
import { Loop } from '../../lib/loop.ts';
import { runProcess } from '../../lib/process-lifecycle.ts';
import { processLogger } from '../../lib/process-logger.ts';
import type { Component } from '../component.ts';
import { withOutboundSettings } from '../host/outbound-settings.ts';
import { identify } from '../host/process-identity.ts';
import { Supervisor } from '../supervisor.ts';
import { clusterHome, readRecord } from './cluster-home.ts';
import { componentsOf } from './components.ts';
import { machinePorts, PortReservations } from './port-reservations.ts';
import { keepRoutes, serviceRangesOf, taskRange } from './routes.ts';

const [name = '', gantryHome = ''] = process.argv.slice(2);
const home = clusterHome(name, { home: '', gantryHome, isRoot: process.getuid?.() === 0 });
const installation = { node: process.execPath, dist: fileURLToPath(new URL('..', import.meta.url)) };
const logger = processLogger('supervisor');
const self = identify(process.pid);
if (!self)
  throw new Error(
    'the supervisor cannot start: it failed to read its own process start time, which it needs to detect PID reuse',
  );

async function currentParts(): Promise<Component[]> {
  const record = await readRecord(home);
  if (!record) return [];
  const nodes = record.nodes.map(({ address }) => address);
  const inCluster = [...record.apiAddresses, ...nodes, taskRange, ...serviceRangesOf(record)];
  return withOutboundSettings(componentsOf(home, record, installation), home, inCluster);
}

const supervisor = new Supervisor(home, { clock: systemClock, logger, self });
const routes = keepRoutes(
  () => readRecord(home),
  (node) => supervisor.pidOf(`node-${node}`),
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
process.on('SIGHUP', () => {
  currentParts().then(
    (parts) => supervisor.setParts(parts),
    (error: unknown) =>
      logger.error(
        { err: error },
        'cannot read cluster.json; the running cluster components are left unchanged',
      ),
  );
});
for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  process.on(signal, () => {
    Promise.all([supervisor.stop(), routes.stop(), ports.stop()]).then(
      () => process.exit(0),
      () => process.exit(1),
    );
  });
}

// Start the supervisor only after the signal handlers are installed. Other processes may send it signals as
// soon as it is listed in the state file parts.json.
runProcess(async () => {
  await supervisor.start(await currentParts());
  routes.start();
  ports.start();
});
