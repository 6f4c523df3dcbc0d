/**
 * Determines which running components must restart when `gantry server` or `gantry join` changes the
 * machine's configuration.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import { agentComponentName, isAgentComponent } from '../component.ts';
import { terminate } from '../host/process-identity.ts';
import type { ExpectedAgent } from '../readiness.ts';
import type { ComponentsRecord } from '../supervisor.ts';
import { nodeProgram } from './machine-components.ts';
import type { MachineHome, MachineRecord } from './machine-home.ts';

const graceMs = 5000;

/**
 * Restarts the controllers, the scheduler and the node agent, so that they pick up a new API server URL. This
 * function only terminates them. The supervisor, Gantry's process manager, then starts them again.
 *
 * The supervisor would not notice the new URL by itself: it compares command-line flags, and the URL is in a
 * kubeconfig. Only the processes in `parts` are terminated. These are the ones that predate the current CLI
 * command, and so still use the old URL.
 */
export async function restartClients({ parts }: ComponentsRecord, clock: Clock): Promise<void> {
  const clients = Object.entries(parts).filter(
    ([name]) => name === 'controllers' || name === 'scheduler' || isAgentComponent(name),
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
  const isSame =
    known && isDeepStrictEqual(nodeProgram(home, known, isRoot), nodeProgram(home, machine, isRoot));
  return {
    address: machine.address,
    replaces: isSame ? undefined : before.parts[agentComponentName(machine.name)],
  };
}
