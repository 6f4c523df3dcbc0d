/** The processes of this machine, kept running as machine.json says, until they are ended; containers run on. */

import { chmod } from 'node:fs/promises';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { refuseServiceAddresses, removeServiceRoute } from '../../nodeagent/network/service-route.ts';
import { followCaRotation } from '../credentials/server-rotation.ts';
import { endParts } from '../ended-parts.ts';
import { identify } from '../host/process-identity.ts';
import type { Part } from '../part.ts';
import { Supervisor } from '../supervisor.ts';
import { ensureOwnCertificates } from './machine-certificates.ts';
import { type MachineHome, type MachineRecord, readMachine } from './machine-home.ts';
import { machineParts, type PartsSetting, rangesOf } from './machine-parts.ts';
import { checkMembership } from './saved-members.ts';

/** A server signs for itself; its processes read renewed files while they run. */
const renewalIntervalMs = 3_600_000;
const membershipIntervalMs = 5000;

export interface SupervisedMachine {
  /** Whoever reads in parts.json that it runs may send this process signals: it listens to them by then. */
  start: () => Promise<void>;
  /** Reads machine.json anew. */
  reload: () => Promise<void>;
  /** Leaves the processes to the next supervisor. */
  handOver: () => Promise<void>;
  /** Ends the processes, the agent first. */
  end: () => Promise<void>;
}

export interface Supervision extends PartsSetting {
  clock: Clock;
  logger: Logger;
  inForeground?: boolean;
}

export function superviseMachine(home: MachineHome, supervision: Supervision): SupervisedMachine {
  const { clock, logger } = supervision;
  const self = identify(process.pid);
  if (!self) throw new Error('this process cannot be identified');
  const parts = async (): Promise<Part[]> => {
    const machine = await readMachine(home);
    return machine ? machineParts(home, machine, supervision) : [];
  };
  /** Nothing leads addresses of services there. */
  const isWithoutAgent = (machine: MachineRecord | undefined): machine is MachineRecord =>
    supervision.isRoot && machine !== undefined && !machine.agent;
  const refuseServices = async (): Promise<void> => {
    const machine = await readMachine(home);
    if (!isWithoutAgent(machine)) return;
    for (const range of rangesOf(machine).services.split(','))
      await refuseServiceAddresses(range).catch((error: unknown) =>
        logger.warn({ err: error }, 'addresses of services leave this machine by its default route'),
      );
  };
  const { inForeground = false } = supervision;
  const supervisor = new Supervisor(home, {
    clock,
    logger,
    self: { ...self, ...(inForeground ? { inForeground } : {}) },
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
  let wasRemoved = false;
  const membership = new Loop({
    name: 'etcd-membership',
    intervalMs: membershipIntervalMs,
    clock,
    logger,
    step: async () => {
      const isRemoved = await checkMembership({ home, clock });
      const isNews = isRemoved && !wasRemoved;
      wasRemoved = isRemoved;
      if (!isNews) return;
      logger.error(
        {},
        "the cluster has removed this etcd member: stopping the server; 'gantry server' says how to join again",
      );
      supervisor.setParts(await parts());
    },
  });
  const reload = async (): Promise<void> => supervisor.setParts(await parts());
  const caRotation = followCaRotation({ home, reload, clock, logger });
  const handOver = async (): Promise<void> => {
    await caRotation.stop();
    // Not awaited: without a quorum a turn takes seconds, and it starts no process.
    void membership.stop();
    await renewals.stop();
    await supervisor.stop();
  };
  return {
    start: async () => {
      // Here, because an upgrade comes here too: logs name the objects of all namespaces.
      await chmod(home.logs, 0o700).catch((error: unknown) =>
        logger.warn({ err: error, directory: home.logs }, 'cannot set mode 0700 on the log directory'),
      );
      renewals.start();
      await refuseServices();
      await supervisor.start(await parts());
      caRotation.start();
      membership.start();
    },
    reload: async () => {
      await refuseServices();
      await reload();
    },
    handOver,
    end: async () => {
      await handOver();
      await endParts(home, clock);
      if (isWithoutAgent(await readMachine(home))) await removeServiceRoute();
    },
  };
}
