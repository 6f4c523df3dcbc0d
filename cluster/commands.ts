/** The door from the CLI into `cluster/`: each command as a function of its flags. Reads the environment; the rest does not. */
import { once } from 'node:events';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hasReason } from '../api/meta/api-error.ts';
import { kubeconfigPaths } from '../client/access/kubeconfig-paths.ts';
import type { Client } from '../client/client.ts';
import type { DashboardOptions } from '../dashboard/server/dashboard.ts';
import { systemClock } from '../lib/clock.ts';
import { stderrLogger } from '../lib/stderr-logger.ts';
import type { MesosOptions } from '../mesos/serve.ts';
import { showControlPlane } from './control-plane-status.ts';
import { renewAdmin as renewAdminIn } from './credentials/renew-admin.ts';
import { ReservedPorts } from './host/ports.ts';
import { homeOfFlags } from './install/machine-home.ts';
import {
  type ChoiceEnvironment,
  type ClusterChoice,
  clusterThere,
  clusterToStart,
} from './local/chosen-cluster.ts';
import { type ClusterHome, clusterHome } from './local/cluster-home.ts';
import { down as downCluster } from './local/down.ts';
import { status as clusterStatus } from './local/status.ts';
import { up as upCluster } from './local/up.ts';
import type { DirectoryFlags, DownOptions, Output, StatusOptions, UpOptions } from './options.ts';
import { PartFailure } from './readiness.ts';

export { finishCaRotation, rotateCa } from './credentials/rotate-ca.ts';
export { rotateTokenKeys } from './credentials/rotate-token-keys.ts';
export { moveData } from './etcd/move.ts';
export { join as joinCluster, leave as leaveCluster, server } from './install/commands.ts';
export { upgrade as upgradeCluster } from './upgrade/commands.ts';

function homeOf(name: string): ClusterHome {
  return clusterHome(name, { ...places([]), isRoot: process.getuid?.() === 0 });
}

function places(kubeconfigs: readonly string[]): ChoiceEnvironment {
  const gantryHome = process.env['GANTRY_HOME'];
  return { home: homedir(), kubeconfigs, ...(gantryHome ? { gantryHome } : {}) };
}

/** A command's flags before it is known which cluster they mean. */
type Given<Options extends { name: string }> = Omit<Options, 'name'> &
  ClusterChoice & { kubeconfig?: string };

function kubeconfigsOf({ kubeconfig }: { kubeconfig?: string }): readonly [string, ...string[]] {
  return kubeconfig === undefined ? kubeconfigPaths() : [kubeconfig];
}

async function existing<Options extends { name: string }>(given: Given<Options>): Promise<Options> {
  const name = await clusterThere(given, places(kubeconfigsOf(given)));
  return { ...given, name } as unknown as Options;
}

/** Built, this file is one level below dist/; the checkout is above that. */
const root = fileURLToPath(new URL('../..', import.meta.url));

/** On a port of this machine, until the signal aborts. */
export async function dashboard(options: Omit<DashboardOptions, 'files'>, output: Output): Promise<number> {
  // No other command needs it.
  const { dashboard: serveDashboard } = await import('../dashboard/server/dashboard.ts');
  return serveDashboard({ ...options, files: join(root, 'dist/web') }, output);
}

/** Serves schedulers of Mesos until the signal aborts, with the rights of the caller. */
export async function mesos(
  { signal, ...options }: Omit<MesosOptions, 'logger'> & { signal: AbortSignal },
  output: Output,
): Promise<number> {
  // No other command needs it.
  const { serveMesos } = await import('../mesos/serve.ts');
  const master = await serveMesos({ ...options, logger: stderrLogger });
  output.out(`Master: ${master.url}\n`);
  if (!signal.aborted) await once(signal, 'abort');
  await master.stop();
  return 0;
}

export async function up(given: Given<UpOptions>, output: Output): Promise<number> {
  const kubeconfigs = kubeconfigsOf(given);
  const [kubeconfigFile] = kubeconfigs;
  const options: UpOptions = { ...given, name: await clusterToStart(given, places(kubeconfigs)) };
  const ports = new ReservedPorts();
  try {
    return await upCluster(options, {
      home: homeOf(options.name),
      clock: systemClock,
      output,
      root,
      kubeconfigFile: resolve(kubeconfigFile),
      ports,
    });
  } catch (error) {
    if (error instanceof PartFailure && error.logTail) output.err(`\n${error.logTail}\n\n`);
    throw error;
  } finally {
    ports.release();
  }
}

export async function down(given: Given<DownOptions>, output: Output): Promise<number> {
  const options = await existing(given);
  return downCluster(options, { home: homeOf(options.name), clock: systemClock, output });
}

/** Of this server; on another machine, or with `--name` or `--context`, of a local cluster. */
export function renewAdmin(given: Given<DirectoryFlags & { name: string }>, output: Output): Promise<number> {
  const isLocal = given.name !== undefined || given.context !== undefined;
  const local = async (): Promise<ClusterHome> => homeOf((await existing(given)).name);
  return renewAdminIn({ machine: isLocal ? undefined : homeOfFlags(given), local }, output);
}

/** Of a local cluster; without one, or with another context, of the cluster that the kubeconfig leads to. */
export async function status(
  given: Given<StatusOptions>,
  output: Output,
  connect: () => Promise<Client>,
): Promise<number> {
  const local = await existing(given).catch((error: unknown) => {
    if (given.context === undefined || !hasReason(error, 'NotFound')) throw error;
    return undefined;
  });
  if (!local) return (await showControlPlane(await connect(), systemClock, output)) ? 0 : 1;
  const context = { home: homeOf(local.name), clock: systemClock, output };
  return clusterStatus({ ...context, ...(given.name === undefined ? { connect } : {}) });
}
