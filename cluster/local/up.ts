/**
 * Implements `gantry up`, which creates a local cluster or restarts the missing components of an existing
 * one. Every step is idempotent, and running components are left alone.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { mergeContext } from '../../client/access/kubeconfig-file.ts';
import { changeFile } from '../../client/access/shared-file.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import { snapshotFlags } from '../../lib/engines.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Environment } from '../../lib/outbound/environment.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { rootlessProblem } from '../../nodeagent/runtime/rootless-container.ts';
import { createSimulatedNodes } from '../../nodeagent/simulated/simulated-nodes.ts';
import { logFileOf } from '../component.ts';
import { reregisterNodes } from '../deleted-nodes.ts';
import { writeJson } from '../host/json-file.ts';
import { saveOutboundSettings } from '../host/outbound-settings.ts';
import type { ReservedPorts } from '../host/ports.ts';
import {
  type WaitOptions,
  waitFor,
  waitForApiServer,
  waitForJobs,
  waitForMesos,
  waitForNodes,
} from '../readiness.ts';
import { Steps } from '../steps.ts';
import { readComponents } from '../supervisor.ts';
import { reloadSupervisor, runningSupervisor, spawnSupervisor } from '../supervisor-control.ts';
import { machineRoutes, overlapWarnings } from './address-ranges.ts';
import { firewallWarnings } from './bridge-firewall.ts';
import { prepareImages } from './cached-images.ts';
import { ensureCertificates } from './certificates.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  createHome,
  ownNodes,
  readRecord,
  refuseOtherUser,
} from './cluster-home.ts';
import { runStep } from './cluster-steps.ts';
import type { ClusterContext } from './down.ts';
import { examineMachine, type Machine } from './examine-machine.ts';
import { readLocalUrls } from './host-ports/local-urls.ts';
import { withClusterLock } from './machine-lock.ts';
import { refuseTakenNames } from './machine-names.ts';
import { monitoringAddresses, monitoringManifest, requireMonitoring } from './monitoring.ts';
import { installProvider } from './node-pool/program.ts';
import { gatewayComponentName, isGatewayConnected } from './outbound/gateway.ts';
import { planCluster } from './plan.ts';
import { componentHasPort, isRelayed } from './port-reservations.ts';
import { findDelegation, installCgroupScript } from './rootless/cgroup.ts';
import { ensureNamespaces, enterCommand, runningHolder } from './rootless/namespaces.ts';
import { serviceRangesOf, taskRange } from './routes.ts';
import { showApplied } from './show.ts';
import type { ObjectCommands, UpOptions } from './up-options.ts';

export interface UpContext extends ClusterContext {
  /** The root of the Gantry installation, which contains dist/. */
  root: string;
  /**
   * The path of the user's kubeconfig, to which `gantry up` adds a context for the cluster. The path is
   * absolute because it is saved in cluster.json.
   */
  kubeconfigFile: string;
  /**
   * The ports that are reserved for the cluster's components. `gantry up` holds the reservations until it
   * exits. By then, the components are listening on the ports.
   */
  ports: ReservedPorts;
  /** The command's environment, whose proxy and CA variables are saved for the components. */
  env: Environment;
  commands: ObjectCommands;
}

export async function up(options: UpOptions, context: UpContext): Promise<number> {
  const { home, clock, output } = context;
  const waiting = { home, clock, timeoutMs: parseTimeout(options.timeout ?? '60s') };
  const files = options.filename ?? [];
  const steps = new Steps(6 + (files.length > 0 ? 1 : 0) + (options.monitoring ? 1 : 0), output, clock);

  const warn = (warnings: readonly string[]): void => {
    for (const warning of warnings) output.err(`warning: ${warning}\n`);
  };
  const machine = await steps.run('machine', async () => {
    const machine = await inspectHost(options, context);
    if (options.monitoring) await requireMonitoring(machine);
    return machine;
  });
  warn(machine.warnings);
  const before = await readComponents(home);
  const record = await withClusterLock(home, clock, async () => {
    const planned = await steps.run('plan and certificates', async (note) => {
      note(home.directory);
      return prepare(options, machine, context);
    });
    await steps.run('network, supervisor', async (note) => {
      note(await ensureNetwork(home, planned));
      await saveOutboundSettings(home, context.env);
      await startSupervisor(context, waiting);
      // Prepare the images while the API server is starting.
      if (machine.driver !== 'unconfined' || !(await rootlessProblem(home.directory)))
        await prepareImages(home);
    });
    return planned;
  });
  warn(await networkWarnings(record));

  const client = connect(await loadClusterConfig([home.kubeconfigFile]));
  const isEmbedded = record.store.startsWith('embedded:');
  await steps.run(
    record.etcd.length > 0 ? `etcd (${record.etcd.length}), API server` : 'API server',
    async (note) => {
      await waitForApiServer(client, record, waiting);
      note(`https://127.0.0.1:${record.apiPort}  ${isEmbedded ? 'embedded store' : record.store}`);
    },
  );
  const { nodes, simulated = 0 } = record;
  const also = simulated > 0 ? `, ${simulated} simulated` : '';
  await steps.run(`controllers, scheduler, ${nodes.length} nodes${also}`, async (note) => {
    await createSimulatedNodes(client, simulated);
    const names = ownNodes(record).map(({ name }) => name);
    await reregisterNodes(client, names, { ...waiting, before });
    await waitForNodes(client, names, waiting);
    await waitForGateway(home, record, waiting);
    await waitForMesos(record, waiting);
    note('Ready');
  });
  await steps.run('kubeconfig', async (note) => note(await mergeIntoUserKubeconfig(context)));
  const watched = options.monitoring
    ? await steps.run('monitoring', () => startMonitoring(client, record, { context, waiting }))
    : '';
  const applied =
    files.length > 0 &&
    (await steps.run('apply and wait', async (note) => {
      const names = await applyFiles(files, context);
      await waitForJobs(client, names, waiting);
      note(names.join(' '));
      return names;
    }));
  output.out(`cluster ${home.name} is up after ${steps.elapsedSeconds} s\n${watched}`);
  if (record.mesosPort !== undefined)
    output.out(`the Mesos master is at http://127.0.0.1:${record.mesosPort}\n`);
  if (applied) await showApplied(applied, client, context);
  client.close();
  return 0;
}

/** Starts Prometheus and Alertmanager, and returns their URLs as text for the user. */
async function startMonitoring(
  client: Client,
  record: ClusterRecord,
  { context, waiting }: { context: UpContext; waiting: WaitOptions },
): Promise<string> {
  const directory = join(context.root, 'docs/examples/monitoring');
  const nodes = ownNodes(record).map(({ name }) => name);
  const file = context.home.path('monitoring.yaml');
  await writeFile(file, await monitoringManifest({ directory, nodes, client }));
  await waitForJobs(client, await applyFiles([file], context), waiting);
  let addresses: string | undefined;
  await waitFor('monitoring', waiting, async () => {
    addresses = await monitoringAddresses(client, await readLocalUrls(context.home));
    return addresses === undefined ? 'monitoring' : undefined;
  });
  return addresses ?? '';
}

async function inspectHost(options: UpOptions, { home }: UpContext): Promise<Machine> {
  const known = await readRecord(home);
  refuseOtherUser(home, known);
  const machine = await examineMachine(options, known);
  if (!machine.rootless) return machine;
  // Running containers cannot change their cgroup.
  if ((await runningHolder(home)) !== undefined) return { ...machine, cgroup: known?.cgroup };
  const { cgroup, warnings } = await findDelegation(home);
  return { ...machine, cgroup, warnings: [...machine.warnings, ...warnings] };
}

/** Computes the cluster's configuration, saves it to cluster.json, and issues the cluster's certificates. */
async function prepare(
  options: UpOptions,
  machine: Machine,
  { home, ports, kubeconfigFile, root }: UpContext,
): Promise<ClusterRecord> {
  const known = await readRecord(home);
  const running = await readComponents(home);
  const hasPort = async (name: string, port: number): Promise<boolean> =>
    (name === 'apiserver' && known?.rootless && isRelayed(running)) || componentHasPort(running, name, port);
  const plan = { ...machine, home, known, options, hasPort, ports };
  const kubeconfigs = [...new Set([...(known?.kubeconfigs ?? []), kubeconfigFile])];
  const record = { ...(await planCluster(plan)), kubeconfigs, cgroup: machine.cgroup };
  await refuseTakenNames(home, known, record);
  await requireWritable(kubeconfigFile);
  // Create the cluster's directory only after validation, so that no files are left behind if the cluster's
  // configuration is rejected.
  await createHome(home);
  // Write cluster.json first, because `gantry down` only cleans up clusters that have this file.
  await writeJson(home.recordFile, record);
  await ensureCertificates(home, record);
  await installProvider(home, root);
  await installCgroupScript(home, record);
  return record;
}

async function requireWritable(kubeconfigFile: string): Promise<void> {
  await changeFile(kubeconfigFile, () => undefined).catch((error: unknown) => {
    throw new ApiError(
      'BadRequest',
      `cannot add the cluster's context to ${kubeconfigFile}: ${messageOf(error)}; name another file with --kubeconfig or KUBECONFIG`,
    );
  });
}

/** Creates the cluster's namespaces and network, if the host allows it. Returns a description for the user. */
async function ensureNetwork(home: ClusterHome, record: ClusterRecord): Promise<string> {
  const { bridge, gateway, rootless, offline } = record;
  if (!bridge) return 'host network';
  if (rootless) await ensureNamespaces(home);
  await runStep('createNetwork', home, record);
  const reach = gateway ? '' : `, offline${offline === false ? '' : ' (--offline=false connects it)'}`;
  return `${bridge.subnet}.0/24 ${rootless ? 'in a user namespace' : `on ${bridge.device}`}${reach}`;
}

async function networkWarnings(record: ClusterRecord): Promise<string[]> {
  const { bridge, gateway } = record;
  const firewall = await firewallWarnings(record);
  if (!bridge || !gateway) return firewall;
  const ranges = [`${bridge.subnet}.0/24`, taskRange, ...serviceRangesOf(record)];
  return [...firewall, ...overlapWarnings(ranges, bridge.device, await machineRoutes())];
}

async function waitForGateway(
  home: ClusterHome,
  { gateway }: ClusterRecord,
  waiting: WaitOptions,
): Promise<void> {
  if (!gateway) return;
  await waitFor(gatewayComponentName, waiting, async () => {
    if (!(await readComponents(home)).parts[gatewayComponentName])
      throw new Error(
        "if an earlier version started the cluster, run 'gantry down --keep-data' and 'gantry up'",
      );
    const place = { enter: await enterCommand(home), namespace: gateway.namespace };
    return (await isGatewayConnected(place)) ? undefined : gatewayComponentName;
  });
}

/** Starts the supervisor, or signals the running supervisor to reload cluster.json. */
async function startSupervisor({ home, root, clock }: UpContext, waiting: WaitOptions): Promise<void> {
  const { generation } = await readComponents(home);
  // Wait for the reload, or the components that it is about to replace would pass for ready.
  if (await reloadSupervisor(home))
    return waitFor('supervisor', waiting, async () =>
      generation !== undefined && (await readComponents(home)).generation === generation
        ? 'supervisor'
        : undefined,
    );
  const args = [join(root, 'dist/cluster/supervisor-main.js'), home.name, join(home.directory, '..')];
  await spawnSupervisor(
    home,
    { node: process.execPath, args: [...snapshotFlags(process.execPath), ...args] },
    clock,
  );
  if (!(await runningSupervisor(home)))
    throw new ApiError(
      'ServiceUnavailable',
      `the supervisor did not start; see ${logFileOf(home, 'supervisor')}`,
    );
}

/**
 * Merges the cluster's context into the user's kubeconfig, so that kubectl works immediately. `gantry down`
 * removes the context.
 */
async function mergeIntoUserKubeconfig({ home, kubeconfigFile }: UpContext): Promise<string> {
  await mergeContext(kubeconfigFile, home.contextName, await loadClusterConfig([home.kubeconfigFile]));
  return `kubectl now uses context ${home.contextName}, in ${kubeconfigFile}`;
}

/** Runs `gantry apply` on the files, and returns the names of the applied objects. */
async function applyFiles(files: string[], { home, commands }: UpContext): Promise<string[]> {
  const sources = files.flatMap((file) => ['-f', file]);
  const names = await commands.apply(home.kubeconfigFile, files);
  if (!names)
    throw new ApiError(
      'BadRequest',
      `the cluster is up, but not everything in ${files.join(', ')} was applied; fix the errors above, then run 'gantry apply ${sources.join(' ')}'`,
    );
  return names;
}
