/**
 * Reports control plane health from the API: each API server and etcd member, the elected leaders, expired
 * leases, quarantined objects, running versions, and API server warnings.
 */

import {
  type ControlPlaneReport,
  controlPlanePath,
  type MemberReport,
  recoveryAdvice,
} from '../api/kinds/control-plane/control-plane.ts';
import { isLeaseHeld } from '../api/kinds/control-plane/lease-state.ts';
import { systemNamespace } from '../api/kinds/names.ts';
import { Lease, Node } from '../api/kinds/resources.ts';
import { hasReason } from '../api/meta/api-error.ts';
import { isConditionTrue } from '../api/meta/conditions.ts';
import type { Client } from '../client/client.ts';
import { masterLease } from '../client/framework/master-address.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { readAll } from '../lib/read-all.ts';
import { formatTable } from '../lib/terminal/table.ts';
import type { Output } from './output.ts';
import { quarantineMessages } from './quarantine-status.ts';

const elected = ['gantry-controllers', 'gantry-scheduler'] as const;

export const quarantinePart = 'quarantine';

interface Row {
  part: string;
  isHealthy: boolean;
  /** Whether the row is shown as a warning. A warning does not change the exit code. */
  isAtRisk?: boolean;
  message: string;
}

/** Returns a row for each component, and the API server's warnings. */
export async function controlPlaneHealth(
  client: Client,
  nowMs: number,
): Promise<{ rows: Row[]; warnings: string[] }> {
  // Run the requests in parallel, because without an etcd quorum each takes seconds to fail.
  const [general, servers, warnings] = await Promise.all([
    generalRows(client, nowMs),
    serverRows(client),
    warningsOf(client).catch(() => []),
  ]);
  return { rows: [...general.slice(0, 1), ...servers, ...general.slice(1)], warnings };
}

/** Prints a row for each component and each warning. Returns whether all components are healthy. */
export async function showControlPlane(client: Client, clock: Clock, output: Output): Promise<boolean> {
  const { rows, warnings } = await controlPlaneHealth(client, clock.now());
  const marked = rows.map((row) => [row.part, stateOf(row), row.message]);
  output.out(
    formatTable([
      ['CONTROL PLANE', 'STATE', ''],
      ...marked,
      ...warnings.map((text) => ['', 'warning', text]),
    ]),
  );
  return rows.every(({ isHealthy }) => isHealthy);
}

function stateOf({ isHealthy, isAtRisk }: Row): string {
  if (!isHealthy) return 'NOT WORKING';
  return isAtRisk ? 'warning' : 'ok';
}

async function generalRows(client: Client, nowMs: number): Promise<Row[]> {
  try {
    const server = await apiServer(client);
    const { items: leases } = await client.list(Lease, { namespace: systemNamespace });
    const quarantined = (await quarantineMessages(client, leases, nowMs)).map(
      (message): Row => ({ part: quarantinePart, isHealthy: true, isAtRisk: true, message }),
    );
    const components = leaders(leases, nowMs);
    const hasControllers = components.some(({ part, isHealthy }) => part === 'controllers' && isHealthy);
    return [server, ...components, await nodes(client, hasControllers), ...quarantined];
  } catch (error) {
    return [{ part: 'API server', isHealthy: false, message: messageOf(error) }];
  }
}

async function serverRows(client: Client): Promise<Row[]> {
  try {
    return reportRows((await client.raw(controlPlanePath)) as ControlPlaneReport);
  } catch (error) {
    // Omit the API server and etcd rows if their health report cannot be read. Only administrators may read
    // that report, and older API servers do not serve it.
    if (hasReason(error, 'Unauthorized', 'Forbidden', 'NotFound')) return [];
    const message = `cannot get the control plane status. If a server has just failed, try again in a few seconds. Otherwise run 'gantry server' on each server to restart any stopped components; ${recoveryAdvice}`;
    return [{ part: 'etcd', isHealthy: false, message }];
  }
}

export function reportRows({ apiServers, members }: ControlPlaneReport): Row[] {
  if (members.length === 0) return [];
  const byPart = (left: Row, right: Row): number => left.part.localeCompare(right.part);
  const servers = apiServers.map(({ name, address, problem }) => ({
    part: `API server ${name ?? address}`,
    isHealthy: problem === undefined,
    message: [address, problem].filter(Boolean).join(': '),
  }));
  return [...servers.sort(byPart), ...members.map(memberRow).sort(byPart), quorumRow(members)];
}

function memberRow({ name, peerUrl, isLeader, isLearner, sizeBytes, problem }: MemberReport): Row {
  const role = (isLeader && 'leader') || (isLearner ? 'learner (no vote)' : 'follower');
  const state = problem ?? `${role}, ${Math.ceil((sizeBytes ?? 0) / 2 ** 20)} MiB`;
  return {
    part: `etcd ${name || '(joining)'}`,
    isHealthy: problem === undefined,
    message: `${peerUrl}: ${state}`,
  };
}

function quorumRow(members: readonly MemberReport[]): Row {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const healthy = voters.filter(({ problem }) => problem === undefined).length;
  const spare = healthy - (Math.floor(voters.length / 2) + 1);
  const [part, count] = ['etcd quorum', `${healthy} of ${voters.length} voting members healthy`];
  if (spare < 0)
    return {
      part,
      isHealthy: false,
      message: `quorum lost (${count}): start the other etcd members; ${recoveryAdvice}`,
    };
  const tolerance =
    spare === 0 ? 'cannot tolerate a failure' : `tolerates ${spare} failure${spare > 1 ? 's' : ''}`;
  // Warn if etcd cannot tolerate a member failure, except in a single-member cluster, where that is expected.
  return {
    part,
    isHealthy: true,
    isAtRisk: spare === 0 && members.length > 1,
    message: `${count}; ${tolerance}`,
  };
}

async function apiServer(client: Client): Promise<Row> {
  const { gitVersion = '' } = (await client.raw('/version')) as { gitVersion?: string };
  return { part: 'API server', isHealthy: true, message: gitVersion };
}

function leaders(items: readonly Lease[], nowMs: number): Row[] {
  const names = new Set<string>([
    ...elected,
    ...items.map(({ metadata }) => metadata.name).filter((name) => name.startsWith('gantry-scheduler-')),
  ]);
  // The Mesos master is optional, so list it only while its lease is held. A stale lease is not reported as a
  // failure.
  const mesos = items.find(
    ({ metadata, spec }) => metadata.name === masterLease.name && isLeaseHeld(spec, nowMs),
  );
  if (mesos) names.add(mesos.metadata.name);
  return [...names].map((name) => {
    const part = name.replace('gantry-', '');
    const {
      holderIdentity,
      renewTime = '',
      leaseDurationSeconds = 15,
    } = items.find(({ metadata }) => metadata.name === name)?.spec ?? {};
    const secondsSinceRenewal = Math.max(0, Math.round((nowMs - Date.parse(renewTime)) / 1000));
    if (!holderIdentity) return { part, isHealthy: false, message: 'no leader elected' };
    const isHealthy = secondsSinceRenewal <= leaseDurationSeconds;
    const since = isHealthy ? '' : `, lease not renewed for ${secondsSinceRenewal} s`;
    return { part, isHealthy, message: `led by ${holderIdentity}${since}` };
  });
}

async function nodes(client: Client, hasControllers: boolean): Promise<Row> {
  const { items } = await client.list(Node);
  const ready = items.filter(({ status }) => isConditionTrue(status.conditions, 'Ready')).length;
  const versions = new Set(items.flatMap(({ status }) => status.nodeInfo?.kubeletVersion ?? []));
  const message = `${ready} of ${items.length} ready${versions.size > 0 ? `, ${[...versions].join(', ')}` : ''}`;
  const doubt = hasControllers ? '' : '; may be out of date without the controllers';
  return { part: 'nodes', isHealthy: ready === items.length, message: `${message}${doubt}` };
}

/** Returns the API server's warnings, which are the lines of /readyz that begin with `[!]`. */
async function warningsOf(client: Client): Promise<string[]> {
  const text = String(await readAll(client.stream('/readyz?verbose')));
  return [...text.matchAll(/^\[!\]\S+ warning: (.*)$/gm)].map(([, warning = '']) => warning);
}
