/** The commands of a machine, as functions of their flags: what they need of this one is found out here. */
import { homedir } from 'node:os';
import { join as joinPaths, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../../lib/clock.ts';
import { clusterNames } from '../cluster-names.ts';
import { installPackages } from '../local/examine-machine.ts';
import type { DirectoryFlags, JoinFlags, LeaveFlags, MachineFlags, Output, ServerFlags } from '../options.ts';
import { PartFailure } from '../readiness.ts';
import { inForeground } from './foreground.ts';
import { joinCluster } from './join.ts';
import { leaveCluster } from './leave.ts';
import type { MachineContext } from './machine-context.ts';
import { homeOfFlags } from './machine-home.ts';
import { startServer } from './server.ts';
import { startMachine } from './started-machine.ts';

/** Of whoever calls a command. */
export interface Caller {
  io: Output;
  clock: Clock;
  env: Readonly<Record<string, string | undefined>>;
  /** Aborts on Ctrl-C. */
  signal: AbortSignal;
  /** The first one is written to. */
  kubeconfigFiles: readonly string[];
}

/** Built, this file is one level below dist/; the checkout is above that. */
const root = fileURLToPath(new URL('../..', import.meta.url));
const installation = { node: process.execPath, dist: joinPaths(root, 'dist') };

export function join(server: string | undefined, flags: JoinFlags, caller: Caller): Promise<number> {
  return onMachine(flags, caller, (context) => joinCluster(server, flags, context));
}

export function leave(flags: LeaveFlags, caller: Caller): Promise<number> {
  return onMachine(flags, caller, (context) => leaveCluster(flags, context));
}

export function server(flags: ServerFlags, caller: Caller): Promise<number> {
  return onMachine(flags, caller, (context) => startServer(flags, context));
}

async function onMachine(
  flags: DirectoryFlags & Pick<MachineFlags, 'foreground'>,
  caller: Caller,
  body: (context: MachineContext) => Promise<number>,
): Promise<number> {
  const { clock, io, env } = caller;
  const home = homeOfFlags(flags);
  const isRoot = process.getuid?.() === 0;
  const places = { home: homedir(), gantryHome: env['GANTRY_HOME'] || undefined };
  const context = {
    home,
    clock,
    isRoot,
    output: io,
    kubeconfigFile: resolve(caller.kubeconfigFiles[0] ?? ''),
    contextOf: (cluster: string) => clusterNames(cluster, places).contextName,
    installPackages: async (sets: readonly string[]) => {
      if (isRoot) await installPackages(joinPaths(root, 'cluster/system-packages.sh'), sets);
    },
  };
  const setting = { installation, isRoot, clock };
  try {
    if (flags.foreground)
      return await inForeground(home, { ...setting, signal: caller.signal }, (start) =>
        body({ ...context, start }),
      );
    return await body({ ...context, start: () => startMachine(home, setting) });
  } catch (error) {
    if (error instanceof PartFailure && error.logTail) io.err(`\n${error.logTail}\n\n`);
    throw error;
  }
}
