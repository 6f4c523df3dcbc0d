/**
 * Detects which runtime driver and network isolation the host supports, and installs the required system
 * packages.
 */

import { ApiError } from '../../api/meta/api-error.ts';
import { installPackages, packagesOfAgentFlags, packagesScript } from '../host/system-packages.ts';
import type { ClusterRecord } from './cluster-home.ts';
import { networkNamespacesProblem } from './network.ts';
import { gatewayProblem } from './outbound/gateway.ts';
import { nodeCountOf, type Plan, planOffline } from './plan.ts';
import { rootlessProblems } from './rootless/requirements.ts';
import type { UpOptions } from './up-options.ts';

export interface Machine extends Pick<Plan, 'driver' | 'namespaces' | 'rootless' | 'online'> {
  /** The cgroup that is delegated to a rootless cluster. */
  cgroup?: string | undefined;
  /** Warnings for the user about features that are unavailable on this host. */
  warnings: string[];
}

const plainProcesses = { driver: 'unconfined', namespaces: false } as const;

/** `known` is the cluster's saved record, if it exists. */
export async function examineMachine(options: UpOptions, known: ClusterRecord | undefined): Promise<Machine> {
  const offline = planOffline({ options, known });
  const hasNodes = nodeCountOf(options, known) > 0;
  const isLinuxRoot = process.platform === 'linux' && process.getuid?.() === 0;
  const wantsContainers = hasNodes && isLinuxRoot && options.driver !== 'unconfined';
  await installPackages(packagesScript, [
    ...(wantsContainers ? ['local-node'] : []),
    ...(wantsContainers && offline === false ? ['gateway'] : []),
    ...(wantsContainers && options.driver === 'cri' ? ['cri'] : []),
    ...(wantsContainers ? packagesOfAgentFlags(options.agentFlag ?? known?.agentFlags) : []),
    ...(options.etcd ? ['etcd'] : []),
  ]);
  if (!hasNodes) return { ...plainProcesses, warnings: [] };
  const machine = isLinuxRoot ? await examineAsRoot(options) : await examineAsUser(options, known);
  if (!machine.namespaces && offline)
    machine.warnings.push("--offline has no effect, because the nodes share this machine's network");
  if (!machine.namespaces || offline !== false) return machine;
  const problem = gatewayProblem();
  if (problem) machine.warnings.push(`nodes and tasks cannot reach other machines, because ${problem}`);
  return { ...machine, online: problem === undefined };
}

async function examineAsRoot({ driver = 'auto' }: UpOptions): Promise<Machine> {
  const problem = await networkNamespacesProblem();
  const warning = `nodes share this machine's network, because network namespaces cannot be created: ${problem}`;
  return { driver, namespaces: problem === undefined, warnings: problem ? [warning] : [] };
}

async function examineAsUser(options: UpOptions, known: ClusterRecord | undefined): Promise<Machine> {
  const { driver = 'auto' } = options;
  if (driver === 'cri')
    throw new ApiError('BadRequest', '--driver cri needs root on Linux; run as root, or omit --driver');
  if (driver === 'unconfined' && !known?.rootless) return { ...plainProcesses, warnings: [] };
  const problems = await obstaclesOf(options, known);
  if (problems.length === 0) return { driver, namespaces: true, rootless: true, warnings: [] };
  const list = problems.map((problem) => `\n  - ${problem}`).join('');
  if (driver === 'oci' || known?.rootless)
    throw new ApiError('BadRequest', `containers cannot run without root here:${list}`);
  const next = process.platform === 'linux' ? "\n  Then run 'gantry down' and 'gantry up' again." : '';
  const warning = `tasks run as plain processes, without resource limits, Services, Ingress or claims:${list}${next}`;
  return { ...plainProcesses, warnings: [warning] };
}

async function obstaclesOf(options: UpOptions, known: ClusterRecord | undefined): Promise<string[]> {
  if (process.platform !== 'linux') return ['containers need Linux; run the cluster in a virtual machine'];
  const problems = await rootlessProblems();
  const store = options.store ?? (known?.etcd.length === 0 ? known.store : '');
  const isCutOff = planOffline({ options, known }) !== false || gatewayProblem() !== undefined;
  if (store.startsWith('etcd') && isCutOff)
    problems.push(`the cluster could not reach its etcd, because ${gatewayProblem() ?? 'it is offline'}`);
  // Existing nodes cannot change their driver, and the supervisor of an earlier version cannot enter namespaces.
  const isFixed = known && !known.rootless && (known.nodes.length > 0 || known.offline === undefined);
  if (isFixed && problems.length === 0)
    problems.push(
      "an existing cluster keeps its mode; save what you need, because 'gantry down' deletes its objects",
    );
  return problems;
}
