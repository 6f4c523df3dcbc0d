/**
 * Assigns the devices of CDI specs to containers. There are two cases:
 * - Whole devices: the scheduler only counts them, and the agent picks the specific devices. The agent saves
 *   its choice on disk, so a container gets the same devices after a restart.
 * - Shared GPUs, which tasks request in thousandths: the node's status lists them by name. The GPU is chosen
 *   when the task is bound to the node, and its name is written into the task's spec.
 */

import type { NodeStatus } from '../../api/kinds/nodes/node.ts';
import { gpuMilli, wholeDevice } from '../../api/kinds/tasks/devices.ts';
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import { allContainersTerminated, type ContainerRecord, type TaskRecord } from '../task/task-record.ts';
import { allNames, type ContainerEdits, type Device, qualifiedName } from './cdi-spec.ts';

export class DevicePool {
  #whole: readonly Device[] = [];
  #shared: readonly Device[] = [];
  readonly #sharedKinds: readonly string[];
  readonly #records: () => readonly TaskRecord[];

  /**
   * `sharedKinds` lists the device kinds (`vendor.com/class`) that tasks can share. A task may request a
   * fraction of such a device.
   */
  constructor(
    devices: readonly Device[],
    records: () => readonly TaskRecord[],
    sharedKinds: readonly string[] = [],
  ) {
    this.#records = records;
    this.#sharedKinds = sharedKinds;
    this.update(devices);
  }

  /** Replaces the pool's devices. Containers keep the devices that are already assigned to them. */
  update(devices: readonly Device[]): void {
    const isShared = ({ resource }: Device): boolean => this.#sharedKinds.includes(resource);
    this.#whole = devices.filter((device) => !isShared(device));
    this.#shared = devices.filter(isShared);
  }

  /**
   * Returns the device resources to list in the node's capacity. Devices that are assigned exclusively to one
   * task are counted per resource name. Devices that tasks can share are reported as one total, in
   * thousandths of a device.
   */
  capacity(): Record<string, string> {
    return this.#count(() => true);
  }

  /** Returns the part of the capacity that is in service. */
  healthy(): Record<string, string> {
    return this.#count(isInService);
  }

  #count(isCounted: (device: Device) => boolean): Record<string, string> {
    const counts = new Map<string, number>();
    for (const device of this.#whole)
      counts.set(device.resource, (counts.get(device.resource) ?? 0) + Number(isCounted(device)));
    if (this.#shared.length > 0) counts.set(gpuMilli, this.#shared.filter(isCounted).length * wholeDevice);
    return Object.fromEntries([...counts].map(([resource, count]) => [resource, String(count)]));
  }

  /**
   * Returns the devices that several tasks can share, for the node's status. A device with several names is reported
   * under the name that running tasks use, because the scheduler adds up shares by name.
   */
  shared(): NonNullable<NodeStatus['devices']> {
    if (this.#shared.length === 0) return [];
    const running = this.#records().filter((record) => !allContainersTerminated(record));
    const inUse = new Set(running.flatMap(({ task }) => Object.keys(task.spec.devices ?? {})));
    return this.#shared.filter(isInService).map((device) => ({
      name: allNames(device).find((name) => inUse.has(name)) ?? qualifiedName(device),
      ...(device.model ? { model: device.model } : {}),
    }));
  }

  /**
   * Assigns devices to the container and stores the assignment in the task's record. Returns the Container
   * Device Interface (CDI) edits to apply to the container, or undefined if too few devices are available.
   */
  assign(
    container: Container,
    record: ContainerRecord,
    task: Pick<TaskSpec, 'devices'> = {},
  ): ContainerEdits[] | undefined {
    const parts = this.#sharedDevicesOf(container, task);
    const wanted = Object.entries(this.#requested(container));
    // A finished init container has released its devices, so others may hold them when it runs again after a restart.
    const lost = record.role === 'init' ? this.taken(record) : undefined;
    const kept = named(this.#whole, record.devices ?? []).filter(
      (one) => isInService(one) && !lost?.has(qualifiedName(one)),
    );
    const lacks = wanted.some(
      ([resource, count]) => count !== kept.filter((one) => one.resource === resource).length,
    );
    const devices = lacks ? this.#choose(wanted, record) : kept;
    if (!devices || !parts) return undefined;
    if (devices.length > 0) record.devices = devices.map(qualifiedName);
    return [...devices, ...parts].flatMap(({ edits }) => edits);
  }

  /**
   * Returns the GPUs to attach to a container that requests a fraction of a GPU. They are chosen when the
   * task is scheduled, and are listed in the task's `spec.devices`. Returns undefined if the node lacks one
   * of them. Returns an empty list if the container makes no such request.
   */
  #sharedDevicesOf(
    { resources }: Container,
    { devices = {} }: Pick<TaskSpec, 'devices'>,
  ): Device[] | undefined {
    if (!amountsOf(resources)[gpuMilli]) return [];
    const names = Object.keys(devices);
    const exists = (name: string): boolean => named(this.#shared, [name]).some(isInService);
    return names.every(exists) ? named(this.#shared, names) : undefined;
  }

  /**
   * Returns the container's requests for devices that are managed through CDI (Container Device Interface).
   * Other extended resources are only counted, so no specific device has to be assigned for them.
   */
  #requested({ resources }: Container): Record<string, number> {
    const known = new Set(this.#whole.map(({ resource }) => resource));
    const amounts = Object.entries(amountsOf(resources));
    return Object.fromEntries(amounts.filter(([name]) => known.has(name)));
  }

  /**
   * Returns the names, including aliases, of the devices that other containers hold, from this pool or from a device
   * plugin. If `own` is an init container, the devices of its task's main containers count as free.
   */
  taken(own: ContainerRecord): Set<string> {
    const others = this.#records().flatMap(({ containers }) =>
      own.role === 'init' && containers.includes(own)
        ? containers.filter(({ role }) => role === 'sidecar')
        : containers.filter((each) => each !== own),
    );
    const names = others.filter(({ life }) => life.state !== 'ended').flatMap(heldBy);
    return new Set([...names, ...named(this.#whole, names).flatMap(allNames)]);
  }

  #choose(wanted: readonly [string, number][], own: ContainerRecord): Device[] | undefined {
    const taken = this.taken(own);
    const chosen = wanted.map(([resource, count]) =>
      this.#whole
        .filter((one) => one.resource === resource && isInService(one) && !taken.has(qualifiedName(one)))
        .slice(0, count),
    );
    return chosen.every((devices, index) => devices.length === wanted[index]![1]) ? chosen.flat() : undefined;
  }
}

/** Returns the container's limit for each resource, or its request if it has no limit for that resource. */
export function amountsOf({ requests, limits }: Container['resources']): Record<string, number> {
  return resourceAmounts({ ...requests, ...limits });
}

const isInService = ({ isOutOfService }: Device): boolean => !isOutOfService;

function named(devices: readonly Device[], names: readonly string[]): Device[] {
  return devices.filter((device) => allNames(device).some((name) => names.includes(name)));
}

/** Returns the whole devices that a container was given, as `resource=name`. */
export function heldBy({ devices = [], pluginDevices = {} }: ContainerRecord): string[] {
  const allocations = Object.entries(pluginDevices);
  return [...devices, ...allocations.flatMap(([resource, { ids }]) => ids.map((id) => `${resource}=${id}`))];
}
