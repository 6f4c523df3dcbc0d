/**
 * Helpers that CA rotation and token key rotation share. They list the cluster's machines, and wait until
 * every machine reports that it has completed a phase of the rotation.
 */

import { entryIn, type RecordData } from '../../api/kinds/access/credentials-record.ts';
import {
  type Rotation,
  type RotationNames,
  reportKey,
  type ServerReport,
  stepOf,
} from '../../api/kinds/access/rotations.ts';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { Endpoints, Node } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { readCredentialsRecord } from '../../client/access/credentials-record.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { someNames } from '../../lib/name-list.ts';
import { poll } from '../../lib/poll.ts';
import { storeDirectory } from '../install/store-directory.ts';
import type { Output } from '../output.ts';

export interface RotationContext {
  client: Client;
  clock: Clock;
  output: Output;
  /** The timeout for each step of the rotation. */
  timeoutMs: number;
  /** Names or addresses of machines that the command does not wait for. */
  skip: readonly string[];
}

export interface Machine {
  /**
   * The machine's node name or etcd member name. If the machine is a server whose name is unknown, this is
   * its IP address.
   */
  name: string;
  address: string;
  isServer: boolean;
  /** Whether an API server is running on the machine. */
  isServing: boolean;
  node?: Node;
}

/** Selects the servers and nodes that must report completion of a rotation phase. */
export interface Reporters {
  server?: (machine: Machine) => boolean;
  node?: (machine: Machine) => boolean;
}

const pollMs = 250;
/**
 * While waiting for machines to complete a rotation phase, the command polls their state. The poll interval
 * is increased by this amount for each machine in the cluster, because listing the nodes of a large cluster
 * is expensive.
 */
const pollMsPerMachine = 2;
const progressIntervalMs = 15_000;
const mostNamed = 10;

/**
 * Lists all control plane servers and nodes. The etcd member list supplies the servers that are down.
 * Simulated nodes are omitted, because they have no agent.
 */
async function allMachines(client: Client): Promise<Machine[]> {
  const [{ items }, endpoints, members] = await Promise.all([
    client.list(Node),
    client.get(Endpoints, { namespace: defaultNamespace, name: 'kubernetes' }).catch(undefinedIfNotFound),
    storeDirectory(client).then(
      (directory) => directory.members,
      (error: unknown) => (hasReason(error, 'Conflict') ? [] : Promise.reject(error)),
    ),
  ]);
  const serving = (endpoints?.subsets ?? []).flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip));
  const servers = new Map([
    ...serving.map((address) => [address, address] as const),
    ...members.map(({ name, address }) => [address, name] as const),
  ]);
  const roles = (address: string) => ({
    isServer: servers.has(address),
    isServing: serving.includes(address),
  });
  const nodes = items
    .filter(({ status }) => status.daemonEndpoints !== undefined)
    .map((node): Machine => {
      const address = node.status.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';
      return { name: node.metadata.name, address, node, ...roles(address) };
    });
  const others = [...servers].filter(([address]) => !nodes.some((node) => node.address === address));
  return [...nodes, ...others.map(([address, name]) => ({ name, address, ...roles(address) }))];
}

/** Lists the cluster's machines, except those named by `--skip`. */
export async function machinesOf({ client, skip }: RotationContext): Promise<Machine[]> {
  return (await allMachines(client)).filter(
    ({ name, address }) => !skip.includes(name) && !skip.includes(address),
  );
}

/**
 * Validates `--skip`. Throws ApiError BadRequest if a value matches no machine, or Conflict if no running
 * server would take part in the rotation.
 */
export async function checkMachines(context: RotationContext): Promise<void> {
  const all = await allMachines(context.client);
  const unknown = context.skip.find(
    (word) => !all.some(({ name, address }) => word === name || word === address),
  );
  if (unknown !== undefined)
    throw new ApiError(
      'BadRequest',
      `--skip ${unknown}: the cluster has no machine with that name or address`,
    );
  if (!(await machinesOf(context)).some(({ isServing }) => isServing))
    throw new ApiError(
      'Conflict',
      'cannot rotate credentials: no API server can take part, because each one is excluded with --skip or runs without --advertise-address',
    );
}

export function nextRotationId(clock: Clock, previous: Rotation<string> | undefined): number {
  return Math.max(Math.floor(clock.now() / 1000), (previous?.id ?? 0) + 1);
}

/**
 * Returns a patch that removes the servers' progress reports from the ConfigMap that tracks credential
 * rotations. It is used to clean up after a finished rotation, or before a new one starts.
 */
export function withoutReports(data: RecordData, { reportPrefix }: RotationNames): Record<string, null> {
  return Object.fromEntries(
    Object.keys(data).flatMap((key) => (key.startsWith(reportPrefix) ? [[key, null]] : [])),
  );
}

/**
 * Waits until the selected machines report that they have completed the current rotation phase. Returns the
 * data of the ConfigMap that tracks the rotation.
 *
 * On timeout, throws ApiError Timeout with a list of the machines that have not reported. Throws ApiError
 * Conflict if another command changed the rotation.
 */
export async function awaitReports(
  context: RotationContext,
  { names, rotation }: { names: RotationNames; rotation: Rotation<string> },
  reporters: Reporters,
): Promise<RecordData> {
  const { client, clock, output, timeoutMs } = context;
  const step = stepOf(rotation);
  let lastProgressMs = clock.monotonicMs();
  let pauseMs = pollMs;
  const allReported = async (isLast: boolean): Promise<RecordData | undefined> => {
    const [data, machines] = await Promise.all([readCredentialsRecord(client), machinesOf(context)]);
    const current = entryIn<Rotation<string>>(data, names.key);
    if (!current || stepOf(current) !== step)
      throw new ApiError(
        'Conflict',
        "another command is also running a rotation and has changed the rotation's state; wait for that command to finish",
      );
    const behind = machines.filter(
      (machine) =>
        (reporters.server?.(machine) &&
          entryIn<ServerReport>(data, reportKey(names, machine.address))?.step !== step) ||
        (reporters.node?.(machine) && machine.node?.metadata.annotations?.[names.nodeAnnotation] !== step),
    );
    if (behind.length === 0) return data;
    if (isLast)
      throw new ApiError(
        'Timeout',
        `${describe(behind)} did not complete the rotation phase ${rotation.phase} within ${timeoutMs / 1000} s. Check that each machine runs this version of Gantry, and read its logs. Run the command again to continue; add --skip NAME to skip a machine`,
      );
    const nowMs = clock.monotonicMs();
    if (nowMs - lastProgressMs >= progressIntervalMs) {
      output.err(`waiting for ${describe(behind)}\n`);
      lastProgressMs = nowMs;
    }
    pauseMs = pollMs + pollMsPerMachine * machines.length;
    return undefined;
  };
  return (await poll(allReported, { clock, intervalMs: () => pauseMs, timeoutMs }))!;
}

function describe(machines: readonly Machine[]): string {
  const named = machines.map(({ name, isServer, isServing, node }) => {
    if (isServer) return `server ${name}${isServing ? '' : ' (down)'}`;
    return `node ${name}${isConditionTrue(node?.status.conditions, 'Ready') ? '' : ' (not ready)'}`;
  });
  return someNames(named, mostNamed);
}
