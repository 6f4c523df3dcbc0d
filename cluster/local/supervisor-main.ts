/** Entry point of a local cluster's supervisor: `supervisor-main.js <cluster> <gantry home>`. */

import { fileURLToPath } from 'node:url';
import { systemClock } from '../../lib/clock.ts';
import { Loop } from '../../lib/loop.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { agentComponentName, type Component, isAgentComponent } from '../component.ts';
import { withOutboundSettings } from '../host/outbound-settings.ts';
import { ownIdentity } from '../host/process-identity.ts';
import { Supervisor } from '../supervisor.ts';
import { runSupervisor } from '../supervisor-process.ts';
import { openFirewall } from './bridge-firewall.ts';
import { type ClusterRecord, clusterHome, readRecord } from './cluster-home.ts';
import { componentsOf } from './components.ts';
import { withClusterLock } from './machine-lock.ts';
import { throughGateway } from './outbound/local-proxy.ts';
import { OutboundRules } from './outbound/outbound-rules.ts';
import { machinePorts, PortReservations } from './port-reservations.ts';
import { servePullSocket } from './pull-socket.ts';
import { enterHolder } from './rootless/holder.ts';
import { restoreHolder, runningHolder } from './rootless/namespaces.ts';
import { restoreRoutes, serviceRangesOf, taskRange } from './routes.ts';

const [name = '', gantryHome = ''] = process.argv.slice(2);
const home = clusterHome(name, { home: '', gantryHome, isRoot: process.getuid?.() === 0 });
const installation = { node: process.execPath, dist: fileURLToPath(new URL('..', import.meta.url)) };
const logger = processLogger('supervisor');

const supervisor = new Supervisor(home, { clock: systemClock, logger, self: ownIdentity() });
const outboundRules = new OutboundRules(home);
/** The process whose namespaces the components of a rootless cluster enter. */
let holderPid: number | undefined;
let isOnline = false;

/** Returns the components to run. Loads the gateway's rules first, because they guard the machine's localhost. */
async function prepareParts(): Promise<Component[]> {
  const record = await readRecord(home);
  if (!record) return [];
  isOnline = !record.bridge || record.gateway !== undefined;
  holderPid = await runningHolder(home);
  if (record.rootless && holderPid === undefined) throw new Error(namespacesGone);
  outboundRules.invalidate();
  await outboundRules.sync(record, enterHolder(holderPid));
  const nodes = record.nodes.map(({ address }) => address);
  const inCluster = [...record.apiAddresses, ...nodes, taskRange, ...serviceRangesOf(record)];
  const components = componentsOf(home, record, { ...installation, holderPid });
  return (await withOutboundSettings(components, home, inCluster)).map((part) =>
    record.gateway && part.env && isAgentComponent(part.name)
      ? { ...part, env: throughGateway(part.env, record.gateway.address) }
      : part,
  );
}

const namespacesGone = "the cluster's namespaces are gone; run 'gantry up' to create them again";

async function keepNetwork(record: ClusterRecord): Promise<void> {
  if (record.rootless && (holderPid === undefined || holderPid !== (await runningHolder(home)))) {
    await withClusterLock(home, systemClock, () => restoreHolder(home));
    await reload();
  }
  await restoreRoutes(record, (node) => supervisor.pidOf(agentComponentName(node)), { holderPid, logger });
  await outboundRules.sync(record, enterHolder(holderPid));
}

function loopOf(name: string, intervalMs: number, act: (record: ClusterRecord) => Promise<void>): Loop {
  const step = async (): Promise<void> => {
    const record = await readRecord(home);
    if (record) await act(record);
  };
  return new Loop({ name, step, intervalMs, clock: systemClock, logger });
}

const network = loopOf('keep network', 5000, keepNetwork);
const firewall = loopOf('keep firewall open', 10_000, openFirewall);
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

let closePullSocket: (() => Promise<void>) | undefined;

async function start(): Promise<void> {
  closePullSocket = await servePullSocket(home.pullSocket, {
    env: process.env,
    logger,
    isOnline: () => isOnline,
  }).catch((error: unknown) => {
    logger.warn(
      { err: error },
      "cannot open the socket for image pulls, so nodes pull without the user's logins",
    );
    return undefined;
  });
  await supervisor.start(await prepareParts());
  network.start();
  firewall.start();
  ports.start();
}

/** Leaves the components running, because `gantry down` stops them. */
async function stop(): Promise<void> {
  await Promise.all([supervisor.stop(), network.stop(), firewall.stop(), ports.stop(), closePullSocket?.()]);
}

async function reload(): Promise<void> {
  supervisor.setParts(await prepareParts());
  firewall.wake();
}

runSupervisor({ start, reload, handOver: stop, end: stop }, logger);
