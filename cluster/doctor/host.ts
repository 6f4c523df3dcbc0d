/** The subject of the host checks: this machine, with the configuration that it has or is about to get. */
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Clock } from '../../lib/clock.ts';
import { type CommandOutcome, tryCommand } from '../../nodeagent/command.ts';
import { type AgentFlags, parseFlags } from '../../nodeagent/flags.ts';
import { nodeProgram } from '../install/machine-components.ts';
import type { MachineHome, MachineRecord } from '../install/machine-home.ts';

export interface Host {
  home: MachineHome;
  clock: Clock;
  /** The PATH of the user who runs the command. */
  userPath: string;
  /** The configuration to check. */
  machine: MachineRecord;
  /** The saved configuration. Undefined if the machine is not part of a cluster yet. */
  known: MachineRecord | undefined;
  /** Whether the components run as root. Without root, a node has no containers and no task network. */
  runsAsRoot: boolean;
  /** Unset in the preflight checks, which report only what affects the installation. */
  reportsMissingFixes?: boolean;
  /** An API server of the cluster, unless this machine is about to create the cluster. */
  apiServer?: ClusterConfig | undefined;
}

/** Returns the settings of the machine's node agent, or undefined if it runs none. */
export function agentOf({ home, machine, runsAsRoot }: Host): AgentFlags | undefined {
  return machine.agent && parseFlags(nodeProgram(home, machine, runsAsRoot).args);
}

/** Runs a program that only reports something. The exit code is undefined if it is missing or hangs. */
export function query(program: string, ...args: string[]): Promise<CommandOutcome> {
  return tryCommand(program, args, { timeoutMs: 10_000 });
}
