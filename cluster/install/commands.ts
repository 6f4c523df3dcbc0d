/**
 * Entry points of `gantry server`, `gantry join` and `gantry leave`. Each builds a MachineContext from its
 * flags and the host environment.
 */

import { join as joinPaths, resolve } from 'node:path';
import { type Caller, homesOf } from '../caller.ts';
import { clusterNames } from '../cluster-names.ts';
import { outboundSettingsOf, saveOutboundSettings } from '../host/outbound-settings.ts';
import { packageRoot } from '../host/package-root.ts';
import { installPackages, packagesScript } from '../host/system-packages.ts';
import { withUsualUmask } from '../host/umask.ts';
import { showLogTail } from '../readiness.ts';
import { inForeground } from './foreground.ts';
import { joinCluster } from './join.ts';
import { type LeaveFlags, leaveCluster } from './leave.ts';
import type { MachineContext } from './machine-context.ts';
import type { JoinFlags, MachineFlags, ServerFlags } from './machine-flags.ts';
import { type DirectoryFlags, homeOfFlags } from './machine-home.ts';
import { adoptRelease } from './own-release.ts';
import { startServer } from './server.ts';
import { startMachine } from './start-supervisor.ts';

const installation = { node: process.execPath, dist: joinPaths(packageRoot, 'dist') };

export function join(server: string | undefined, flags: JoinFlags, caller: Caller): Promise<number> {
  return install(flags, caller, (context) => joinCluster(server, flags, context));
}

export function leave(flags: LeaveFlags, caller: Caller): Promise<number> {
  return onMachine(flags, caller, (context) => leaveCluster(flags, context));
}

export function server(flags: ServerFlags, caller: Caller): Promise<number> {
  return install(flags, caller, (context) => startServer(flags, context));
}

/** Refuses an invalid proxy URL before the command changes the machine or adds an etcd member. */
const install: typeof onMachine = async (flags, caller, body) => {
  outboundSettingsOf(caller.env);
  return withUsualUmask(() => onMachine(flags, caller, body));
};

async function onMachine(
  flags: DirectoryFlags & Pick<MachineFlags, 'foreground'>,
  caller: Caller,
  body: (context: MachineContext) => Promise<number>,
): Promise<number> {
  const { clock, io } = caller;
  const home = homeOfFlags(flags);
  const isRoot = process.getuid?.() === 0;
  const warned = new Set<string>();
  const context = {
    home,
    clock,
    isRoot,
    userPath: caller.env['PATH'] ?? '',
    output: io,
    kubeconfigFile: resolve(caller.kubeconfigFiles[0] ?? ''),
    contextOf: (cluster: string) => clusterNames(cluster, homesOf(caller)).contextName,
    installPackages: async (sets: readonly string[]) => isRoot && installPackages(packagesScript, sets),
    warnOnce: (text: string) => {
      if (!warned.has(text)) io.err(`warning: ${text}\n`);
      warned.add(text);
    },
  };
  const setting = { installation, isRoot, clock };
  const prepare = async (): Promise<void> => {
    await saveOutboundSettings(home, caller.env);
    await adoptRelease(home, packageRoot);
  };
  const run = (start: () => Promise<string>): Promise<number> =>
    body({ ...context, start: () => prepare().then(start) });
  try {
    if (flags.foreground) return await inForeground(home, { ...setting, signal: caller.signal }, run);
    return await run(() => startMachine(home, setting));
  } catch (error) {
    showLogTail(error, io);
    throw error;
  }
}
