/**
 * Switches all components of this machine to another build, and rolls them all back if any does not become
 * healthy.
 *
 *   set the build in machine.json ──▶ supervisor restarts components ──▶ healthy: switch etcd, then the supervisor
 *                                                                    └─▶ unhealthy: roll back
 */

import { realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { hasQuorum } from '../../api/store/etcd-members.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import type { Clock } from '../../lib/clock.ts';
import { enginePath, enginesIn, manifestOf } from '../../lib/engines.ts';
import { messageOf } from '../../lib/errors.ts';
import { isOlder } from '../../lib/versions.ts';
import { outcomeFile, type ReleaseOutcome, releasesIn } from '../../nodeagent/release-requests.ts';
import { agentComponentName } from '../component.ts';
import { localEndpoint } from '../etcd/store-member.ts';
import { writeJson } from '../host/json-file.ts';
import { isAlive } from '../host/process-identity.ts';
import { installPackages } from '../host/system-packages.ts';
import { type OnMachine, withEtcd } from '../install/etcd-access.ts';
import { etcdOf, packagesOf } from '../install/machine-components.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord, readMachine } from '../install/machine-home.ts';
import { replaceSupervisor } from '../install/start-supervisor.ts';
import { ComponentFailure, waitFor } from '../readiness.ts';
import { readComponents } from '../supervisor.ts';
import { reloadSupervisor } from '../supervisor-control.ts';
import { canReplace, checkSystemEtcd, examineEtcd } from './etcd-version.ts';
import { versionOf } from './release.ts';
import { removeUnusedReleases } from './unused-releases.ts';

/** Long enough for a slow machine with one core. A component that crashes fails the upgrade without this wait. */
const timeoutMs = 120_000;
/** All components must run this long without a restart for the upgrade to count as successful. */
const steadyMs = 3_000;

export interface Upgrade extends OnMachine {
  /** The directory of the build to upgrade to. The directory's name is the build's version. */
  release: string;
}

/**
 * Upgrades Gantry on this machine, and writes the result to a file. The node agent reports the upgrade's
 * result from that file.
 */
export async function upgradeMachine({ home, release, clock }: Upgrade): Promise<ReleaseOutcome> {
  const version = basename(release);
  const recordOutcome = async (outcome: Omit<ReleaseOutcome, 'version'>): Promise<ReleaseOutcome> => {
    await writeJson(outcomeFile(home.data), { version, ...outcome });
    return { version, ...outcome };
  };
  const machine = await readMachine(home);
  if (!machine)
    throw new ApiError(
      'NotFound',
      `this machine is not part of a cluster: ${home.recordFile} does not exist`,
    );
  await recordOutcome({ state: 'trying' });
  // A supervisor from before 0.2.0 would ignore the paths of the engines.
  const { supervisor } = await readComponents(home);
  const engines = supervisor?.readsPrograms ? enginesIn(join(release, 'dist')) : undefined;
  const programs = { ...machine.programs, node: enginePath(engines, 'node') ?? machine.programs?.node };
  let upgraded: MachineRecord = { ...machine, release, programs };
  try {
    await prepareFor(machine, { release, node: enginePath(engines, 'node') });
    await runFrom(home, upgraded);
    await waitUntilHealthy(home, { machine: upgraded, version, clock });
    // etcd comes last, because its older version may be unable to start once the newer one has run.
    upgraded = await switchEtcd(upgraded, enginePath(engines, 'etcd'), { home, clock });
  } catch (error) {
    await runFrom(home, machine);
    return recordOutcome({ state: 'went-back', message: problemOf(error) });
  }
  try {
    await replaceSupervisor(home, clock);
    // The new supervisor restarts each component to which it gives another command line.
    await waitUntilHealthy(home, { machine: upgraded, version, clock });
  } catch (error) {
    if (machine.release === undefined) return recordOutcome({ state: 'failed', message: problemOf(error) });
    await runFrom(home, { ...machine, programs: { ...machine.programs, etcd: upgraded.programs?.etcd } });
    await replaceSupervisor(home, clock);
    return recordOutcome({ state: 'went-back', message: problemOf(error) });
  }
  // The previous release stays, for a rollback.
  const needed = [release, machine.release, ...Object.values(upgraded.programs ?? {})];
  await removeUnusedReleases(releasesIn(home.data), needed);
  return recordOutcome({ state: 'runs', usesEngines: engines !== undefined });
}

function problemOf(error: unknown): string {
  return error instanceof ComponentFailure && error.logTail
    ? `${messageOf(error)}\n${error.logTail}`
    : messageOf(error);
}

/** Installs the system packages of the release. Throws ApiError if the release cannot run on this machine. */
async function prepareFor(
  machine: MachineRecord,
  { release, node }: { release: string; node: string | undefined },
): Promise<void> {
  checkGlibc(enginesIn(join(release, 'dist')));
  const version = await versionOf(release, node);
  const packages = process.getuid?.() === 0 ? packagesOf(machine) : [];
  await installPackages(join(release, 'cluster/system-packages.sh'), packages);
  if (version.startsWith('0.1.') && machine.server?.member && etcdOf(machine) !== 'etcd')
    checkSystemEtcd(await examineEtcd(etcdOf(machine)), await examineEtcd('etcd'));
}

function checkGlibc(engines: string | undefined): void {
  if (engines === undefined) return;
  const { glibc } = manifestOf(engines);
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  const found = header.glibcVersionRuntime;
  if (found === undefined || isOlder(found, glibc))
    throw new ApiError(
      'BadRequest',
      `the engines of this release need glibc ${glibc} or newer, and this machine has ${found ?? 'none'}; upgrade its system, or use the npm package`,
    );
}

/** Restarts the machine's etcd member with the program `etcd`, if that can open its data. Returns the new record. */
async function switchEtcd(
  machine: MachineRecord,
  etcd: string | undefined,
  { home, clock }: OnMachine,
): Promise<MachineRecord> {
  const member = machine.server?.member;
  if (etcd === undefined || !member || member.isRemoved || etcd === etcdOf(machine)) return machine;
  const running = async () => (await readComponents(home)).parts['etcd'];
  const before = await running();
  if (!canReplace(await examineEtcd(`/proc/${before?.pid}/exe`), await examineEtcd(etcd))) return machine;
  const switched = { ...machine, programs: { ...machine.programs, etcd } };
  await runFrom(home, switched);
  const isServing = async (): Promise<boolean> =>
    (await running())?.pid !== before?.pid && (await withEtcd({ home, clock }, [localEndpoint], hasQuorum));
  const waiting = { home: { ...home, name: machine.cluster }, clock, timeoutMs };
  await waitFor('etcd', waiting, async () => ((await isServing()) ? undefined : 'etcd'));
  return switched;
}

async function runFrom(home: MachineHome, machine: MachineRecord): Promise<void> {
  await writeJson(home.recordFile, machine);
  if (!(await reloadSupervisor(home)))
    throw new ApiError(
      'ServiceUnavailable',
      "the supervisor process that manages this machine's Gantry components is not running; to start it, run 'gantry join' on this machine, or 'gantry server' if it is a server",
    );
}

interface Expected {
  machine: MachineRecord;
  version: string;
  clock: Clock;
}

/**
 * Waits until all components are running the new build and are not being restarted. If a component fails,
 * throws a ComponentFailure that names the component.
 */
async function waitUntilHealthy(home: MachineHome, { machine, version, clock }: Expected): Promise<void> {
  const config = await loadClusterConfig([kubeconfigIn(home, machine.server ? 'admin' : 'node')]);
  const { servers: _others, ...own } = config;
  const client = connect(machine.server ? own : config);
  const [, build = ''] = version.split('+');
  let pids = '';
  let sinceMs = clock.monotonicMs();
  const late = async (): Promise<string | undefined> => {
    const { parts } = await readComponents(home);
    const dead = Object.entries(parts).find(([, part]) => !isAlive(part))?.[0];
    const now = JSON.stringify(Object.values(parts).map(({ pid }) => pid));
    if (dead !== undefined || now !== pids) [pids, sinceMs] = [now, clock.monotonicMs()];
    const outdated =
      dead ?? (await onOtherNodejs(parts, machine)) ?? (await outdatedComponent(client, machine, build));
    if (outdated !== undefined) return outdated;
    return clock.monotonicMs() - sinceMs < steadyMs ? Object.keys(parts)[0] : undefined;
  };
  try {
    await waitFor('supervisor', { home: { ...home, name: machine.cluster }, clock, timeoutMs }, late);
  } finally {
    client.close();
  }
}

/**
 * Returns the name of a component on this machine that does not yet report the version being installed.
 * Returns undefined if all components report that version.
 */
async function outdatedComponent(
  client: Client,
  machine: MachineRecord,
  build: string,
): Promise<string | undefined> {
  if (machine.server) {
    const { gitVersion = '' } = (await client.raw('/version')) as { gitVersion?: string };
    if (!gitVersion.endsWith(build)) return 'apiserver';
  }
  if (!machine.agent) return undefined;
  const { status } = await client.get(Node, { name: machine.name });
  const isHealthy =
    status.nodeInfo?.kubeletVersion?.endsWith(build) && isConditionTrue(status.conditions, 'Ready');
  return isHealthy ? undefined : agentComponentName(machine.name);
}

/** Returns the name of a component that has not been restarted with the Node.js that the machine's record names. */
async function onOtherNodejs(
  parts: Readonly<Record<string, { pid: number }>>,
  { programs }: MachineRecord,
): Promise<string | undefined> {
  const wanted = programs?.node && (await realpath(programs.node).catch(() => undefined));
  if (!wanted) return undefined;
  for (const [name, { pid }] of Object.entries(parts))
    if (name !== 'etcd' && (await realpath(`/proc/${pid}/exe`).catch(() => '')) !== wanted) return name;
  return undefined;
}
