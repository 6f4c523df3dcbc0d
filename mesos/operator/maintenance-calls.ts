/**
 * Handlers for the Mesos maintenance calls. A maintenance schedule specifies when machines will be
 * unavailable. Frameworks learn of the schedule through offers and inverse offers (requests to give resources
 * back). The operator then starts and stops the maintenance. If a call is interrupted, sending it again
 * completes the operation.
 *
 *    up ──schedule──▶ draining ──start──▶ down ──stop──▶ up
 */
import { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Unavailability } from '../../client/mesos/messages.ts';
import { type MachineId, type Maintenance, maintenanceAnnotation, maintenanceOf } from '../maintenance.ts';
import { addressOf } from '../node-message.ts';
import { cordon, drain } from './changes.ts';
import type { MasterView } from './master-view.ts';

export interface Schedule {
  windows?: { machine_ids?: MachineId[]; unavailability: Unavailability }[];
}

export async function scheduleOf(master: MasterView): Promise<{ schedule: Schedule }> {
  const windows = new Map<string, { machine_ids: MachineId[]; unavailability: Unavailability }>();
  for (const { id, unavailability } of plannedOn(await nodesOf(master)).values()) {
    const key = JSON.stringify(unavailability);
    windows.set(key, { machine_ids: [...(windows.get(key)?.machine_ids ?? []), id], unavailability });
  }
  return { schedule: { windows: [...windows.values()] } };
}

export async function maintenanceStatus(master: MasterView): Promise<object> {
  const all = [...plannedOn(await nodesOf(master))];
  const draining_machines = all
    .filter(([, { isDown }]) => !isDown)
    .map(([node, { id }]) => ({ id, statuses: master.facts.inverseOffers.responsesOn(node) }));
  const down_machines = all.flatMap(([, { id, isDown }]) => (isDown ? [id] : []));
  return { status: { draining_machines, down_machines } };
}

/** Replaces the maintenance schedule. Writes nothing unless the whole schedule is valid. */
export async function updateSchedule(master: MasterView, schedule: Schedule | undefined): Promise<undefined> {
  if (!schedule) throw new ApiError('BadRequest', "Expecting 'update_maintenance_schedule' to be present");
  const nodes = await nodesOf(master);
  const [before, wanted] = [plannedOn(nodes), wantedBy(schedule, nodes)];
  for (const [node, { isDown }] of before)
    if (isDown && !wanted.has(node))
      throw new ApiError(
        'BadRequest',
        `Machine ${node} is down and cannot be removed from the maintenance schedule; call STOP_MAINTENANCE for it first`,
      );
  for (const node of before.keys()) if (!wanted.has(node)) await note(master, node, undefined);
  for (const [node, planned] of wanted) await note(master, node, { ...before.get(node), ...planned });
}

/**
 * Starts Mesos maintenance on the machines. Marks them as down, cordons them, and evicts the tasks that Mesos
 * frameworks run on them.
 */
export async function startMaintenance(
  master: MasterView,
  machines: readonly MachineId[] = [],
): Promise<undefined> {
  const named = await scheduled(master, machines);
  for (const [node, planned] of named) {
    await note(master, node, { ...planned, isDown: true });
    await cordon(master, node, true);
  }
  for (const node of named.keys()) await drain(master, node);
}

/** Uncordons the machines and removes them from the maintenance schedule. */
export async function stopMaintenance(
  master: MasterView,
  machines: readonly MachineId[] = [],
): Promise<undefined> {
  const named = await scheduled(master, machines);
  for (const [node, { isDown }] of named)
    if (!isDown) throw new ApiError('BadRequest', `Machine ${node} is not in DOWN mode`);
  for (const node of named.keys()) {
    await cordon(master, node, false);
    await note(master, node, undefined);
  }
}

function wantedBy({ windows = [] }: Schedule, nodes: readonly Node[]): Map<string, Maintenance> {
  const wanted = new Map<string, Maintenance>();
  for (const { machine_ids = [], unavailability } of windows) {
    if (machine_ids.length === 0) throw new ApiError('BadRequest', 'List of machines in the window is empty');
    if ((unavailability.duration?.nanoseconds ?? 0) < 0)
      throw new ApiError('BadRequest', "Unavailability 'duration' is negative");
    for (const id of machine_ids)
      for (const node of namesOf(id, nodes)) {
        if (wanted.has(node))
          throw new ApiError('BadRequest', `Machine ${node} appears more than once in the schedule`);
        wanted.set(node, { id, unavailability });
      }
  }
  return wanted;
}

async function scheduled(
  master: MasterView,
  machines: readonly MachineId[],
): Promise<Map<string, Maintenance>> {
  if (machines.length === 0) throw new ApiError('BadRequest', 'List of machines is empty');
  const nodes = await nodesOf(master);
  const planned = plannedOn(nodes);
  const named = machines.flatMap((id) => namesOf(id, nodes));
  const other = named.find((node) => !planned.has(node));
  if (other !== undefined)
    throw new ApiError('BadRequest', `Machine ${other} is not part of a maintenance schedule`);
  return new Map(named.map((node) => [node, planned.get(node)!]));
}

/** Returns the names of the nodes that match a machine ID. Throws ApiError BadRequest if none match. */
function namesOf({ hostname, ip }: MachineId, nodes: readonly Node[]): string[] {
  if (!hostname && !ip) throw new ApiError('BadRequest', "Both 'hostname' and 'ip' for a machine are empty");
  const names = nodes.flatMap((node) => {
    const address = addressOf(node);
    const isCalled = [address.hostname.toLowerCase(), node.metadata.name].includes(
      hostname?.toLowerCase() ?? '',
    );
    return (!hostname || isCalled) && (!ip || ip === address.ip) ? [node.metadata.name] : [];
  });
  if (names.length > 0) return names;
  throw new ApiError('BadRequest', `No agent matches the machine ${JSON.stringify({ hostname, ip })}`);
}

/**
 * Lists the nodes. Reads from the API server instead of the cache, so that each Mesos maintenance call sees
 * the writes of the previous call.
 */
async function nodesOf({ facts }: MasterView): Promise<Node[]> {
  return (await facts.client.list(Node)).items;
}

function plannedOn(nodes: readonly Node[]): Map<string, Maintenance> {
  return new Map(
    nodes.flatMap((node) => {
      const planned = maintenanceOf(node);
      return planned ? [[node.metadata.name, planned]] : [];
    }),
  );
}

async function note({ facts }: MasterView, name: string, planned: Maintenance | undefined): Promise<void> {
  const annotations = { [maintenanceAnnotation]: planned ? JSON.stringify(planned) : null };
  await facts.client.patch(Node, { name }, { type: 'merge', body: { metadata: { annotations } } });
}
