/**
 * Determines which running components must restart when `gantry server` or `gantry join` changes the
 * machine's configuration.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import { terminate } from '../host/process-identity.ts';
import type { ExpectedAgent } from '../readiness.ts';
import type { ComponentsRecord } from '../supervisor.ts';
import { agentArgs, agentComponentName } from './machine-components.ts';
import type { MachineHome, MachineRecord } from './machine-home.ts';

const graceMs = 5000;

/**
 * Terminates the controllers, the scheduler and the node agent, so that the supervisor restarts them. Call
 * this after the API server's URL has changed.
 *
 * The supervisor restarts a component by itself only if its command-line flags change. These components read
 * the URL from a kubeconfig, so their flags stay the same. `parts` lists the components that were running
 * when the current CLI command started.
 */
export async function restartClients({ parts }: ComponentsRecord, clock: Clock): Promise<void> {
  const clients = Object.entries(parts).filter(
    ([name]) => name === 'controllers' || name === 'scheduler' || name.startsWith('node-'),
  );
  await Promise.all(clients.map(([, part]) => terminate(part, graceMs, clock)));
}

export interface PreviousMachineState {
  /** The machine's saved configuration (machine.json), as it was when the command started. */
  known: MachineRecord | undefined;
  before: ComponentsRecord;
  home: MachineHome;
  isRoot: boolean;
}

export function expectedAgent(
  machine: MachineRecord,
  { known, before, home, isRoot }: PreviousMachineState,
): ExpectedAgent {
  const isSame = known && isDeepStrictEqual(agentArgs(home, known, isRoot), agentArgs(home, machine, isRoot));
  return {
    address: machine.address,
    replaces: isSame ? undefined : before.parts[agentComponentName(machine)],
  };
}
