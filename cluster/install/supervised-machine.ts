/**
 * Runs the components that machine.json lists, and restarts any that exit, until the supervisor is stopped.
 * Stopping the supervisor does not stop containers, unless a drained machine shuts down.
 */

import { chmod, mkdir } from 'node:fs/promises';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import { removeNodeRoutes } from '../../nodeagent/network/routes/node-routes.ts';
import { refuseServiceAddresses, removeServiceRoute } from '../../nodeagent/network/service-route.ts';
import { type Component, logFileOf } from '../component.ts';
import { followCaRotation } from '../credentials/server-rotation.ts';
import { withOutboundSettings } from '../host/outbound-settings.ts';
import { ownIdentity } from '../host/process-identity.ts';
import { Supervisor } from '../supervisor.ts';
import { stopComponents } from '../supervisor-control.ts';
import type { SupervisorLifecycle } from '../supervisor-process.ts';
import { engineComponent, Mesh } from '../wireguard/mesh.ts';
import { rangesOf } from './cluster-ranges.ts';
import { EtcdFilter, removeEtcdFilter } from './etcd-filter.ts';
import { AddressFollower } from './follow-address.ts';
import { ensureOwnCertificates } from './machine-certificates.ts';
import { type ComponentOptions, machineComponents } from './machine-components.ts';
import { type MachineHome, type MachineRecord, meshOf, readMachine } from './machine-home.ts';
import { MembershipMonitor } from './membership-monitor.ts';
import { syncServerRoutes } from './server-routes.ts';
import { shutDownDrainedNode } from './task-shutdown.ts';

/**
 * How often a server checks whether to renew its own certificates. Components reload renewed files without a
 * restart.
 */
const renewalIntervalMs = 3_600_000;
const membershipIntervalMs = 5000;
const routesIntervalMs = 5000;
const addressesIntervalMs = 10_000;
const filterIntervalMs = 10_000;

export interface Supervision extends ComponentOptions {
  clock: Clock;
  logger: Logger;
  inForeground?: boolean;
}

export function superviseMachine(home: MachineHome, supervision: Supervision): SupervisorLifecycle {
  const { clock, logger } = supervision;
  let mesh: Mesh | undefined;
  const parts = async (): Promise<Component[]> => {
    const machine = await readMachine(home);
    if (!machine) return [];
    const { tasks, services } = rangesOf(machine);
    const { cidr } = meshOf(machine) ?? {};
    const inCluster = [...allAddresses(machine), tasks, services, ...(cidr ? [cidr] : [])];
    if (cidr) mesh ??= new Mesh(home, machine, { clock, logger });
    const tunnels = ((await mesh?.prepare(machine)) ?? []).map((part) =>
      supervision.hasLogs ? { ...part, logFile: logFileOf(home, part.name) } : part,
    );
    const components = machineComponents(home, machine, supervision);
    return [...tunnels, ...(await withOutboundSettings(components, home, inCluster))];
  };
  /**
   * Returns whether the supervisor must manage an `unreachable` route for the Service CIDR on this machine.
   * Without a node agent, nothing here handles Service IPs. The route makes connections to them fail at once
   * instead of leaving through the default route. Only root can change routes.
   */
  const isWithoutAgent = (machine: MachineRecord | undefined): machine is MachineRecord =>
    supervision.isRoot && machine !== undefined && !machine.agent;
  const refuseServices = async (): Promise<void> => {
    const machine = await readMachine(home);
    if (!isWithoutAgent(machine)) return;
    for (const range of rangesOf(machine).services.split(','))
      await refuseServiceAddresses(range).catch((error: unknown) =>
        logger.warn(
          { err: error },
          'failed to add the route that rejects traffic to the Service CIDR on this machine, which has no node agent; connections to Service IPs will leave through the default route instead of failing immediately',
        ),
      );
  };
  const { inForeground = false } = supervision;
  const supervisor = new Supervisor(home, {
    clock,
    logger,
    onLaunch: (name) => name === engineComponent && mesh?.wake(),
    self: { ...ownIdentity(), readsPrograms: true, ...(inForeground ? { inForeground } : {}) },
  });
  const renewals = new Loop({
    name: 'own-certificates',
    intervalMs: renewalIntervalMs,
    clock,
    logger,
    step: async () => {
      const machine = await readMachine(home);
      if (machine?.server) await ensureOwnCertificates(home, machine);
    },
  });
  const taskRoutes = new Loop({
    name: 'task-routes',
    isAligned: true,
    intervalMs: routesIntervalMs,
    clock,
    logger,
    step: async (signal) => {
      const machine = await readMachine(home);
      if (isWithoutAgent(machine) && machine.server) await syncServerRoutes(home, machine, signal);
    },
  });
  const follower = new AddressFollower(home, supervision);
  const addresses = new Loop({
    name: 'own-addresses',
    isAligned: true,
    intervalMs: addressesIntervalMs,
    backoff: { baseMs: addressesIntervalMs, maxMs: 60_000 },
    clock,
    logger,
    step: (signal) => follower.check(signal),
  });
  const etcdFilter = new EtcdFilter(home);
  const filterEtcd = async (): Promise<void> => {
    if (!supervision.isRoot) return;
    await etcdFilter
      .sync()
      .catch((error: unknown) =>
        logger.error({ err: error }, "failed to close etcd's ports to untrusted networks"),
      );
  };
  const filtering = new Loop({
    name: 'etcd-filter',
    isAligned: true,
    intervalMs: filterIntervalMs,
    clock,
    logger,
    step: filterEtcd,
  });
  const monitor = new MembershipMonitor({ home, clock });
  let wasRemoved = false;
  const membership = new Loop({
    name: 'etcd-membership',
    isAligned: true,
    intervalMs: membershipIntervalMs,
    clock,
    logger,
    step: async () => {
      const isRemoved = await monitor.check();
      const isNewlyRemoved = isRemoved && !wasRemoved;
      wasRemoved = isRemoved;
      if (!isNewlyRemoved) return;
      logger.error(
        {},
        "this etcd member was removed from the cluster; stopping the server. Run 'gantry server' for instructions on rejoining",
      );
      supervisor.setParts(await parts());
    },
  });
  const reload = async (): Promise<void> => supervisor.setParts(await parts());
  const caRotation = followCaRotation({ home, reload, clock, logger });
  const handOver = async (): Promise<void> => {
    await caRotation.stop();
    // Do not wait for the loop that tracks etcd membership to stop. Without a quorum, one iteration of the
    // loop takes seconds. Skipping the wait is safe, because the loop starts no processes.
    void membership.stop().then(() => monitor.close());
    await renewals.stop();
    await taskRoutes.stop();
    await addresses.stop();
    await mesh?.stop();
    await filtering.stop();
    await supervisor.stop();
  };
  return {
    start: async () => {
      // A reboot removes the run directory.
      await mkdir(home.run, { recursive: true });
      // Make the log directory accessible only to its owner, because the logs mention objects from all
      // namespaces. This runs at every supervisor start, so it also fixes machines that were upgraded from an
      // older version.
      await chmod(home.logs, 0o700).catch((error: unknown) =>
        logger.warn({ err: error, directory: home.logs }, 'cannot set mode 0700 on the log directory'),
      );
      renewals.start();
      await refuseServices();
      await filterEtcd();
      await supervisor.start(await parts());
      caRotation.start();
      membership.start();
      taskRoutes.start();
      addresses.start();
      filtering.start();
    },
    reload: async () => {
      await refuseServices();
      await filterEtcd();
      await reload();
    },
    handOver,
    end: async () => {
      await handOver();
      await shutDownDrainedNode({ home, clock }).catch((error: unknown) =>
        logger.warn({ err: error }, "cannot terminate the node's tasks before the machine shuts down"),
      );
      await stopComponents(home, clock);
      if (supervision.isRoot) await removeEtcdFilter();
      if (!isWithoutAgent(await readMachine(home))) return;
      await removeServiceRoute();
      await removeNodeRoutes();
    },
  };
}
