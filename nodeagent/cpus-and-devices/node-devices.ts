/**
 * The node's devices, from CDI spec files and from device plugins (docs/design/0059). Provides their amounts
 * for the node's status, and prepares the devices of a container that is about to start.
 *
 * Invariant: a resource has one source at a time, and a plugin takes precedence. A container that requests a
 * resource that has ever been a device of this node does not start without its devices.
 */
import { join } from 'node:path';
import type { NodeStatus } from '../../api/kinds/nodes/node.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ResourceList } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { ContainerStartFailure } from '../runtime/runtime.ts';
import type { ContainerRecord, TaskRecord } from '../task/task-record.ts';
import { devicePluginsPath, machinePath } from '../volumes/host-root.ts';
import {
  allocatableDevices,
  type ContainerEdits,
  type Device,
  qualifiedName,
  readDevices,
  specFilesVersion,
} from './cdi-spec.ts';
import { allocateFromPlugin, cdiNamesOf, editsOf } from './device-plugins/plugin-allocation.ts';
import { PluginRegistry } from './device-plugins/plugin-registry.ts';
import { amountsOf, DevicePool } from './device-pool.ts';
import { KnownResources } from './known-resources.ts';

export interface NodeDevicesOptions {
  rootDirectory: string;
  hostRoot: string;
  cdiDirectories: readonly string[];
  /** The CDI kinds that tasks can share (`--shared-gpus`). */
  sharedKinds?: readonly string[];
  /** The resources in `--capacity`. Unless something provides devices for them, they are only counted. */
  counted?: readonly string[];
  bootId: string;
  records: () => readonly TaskRecord[];
  clock: Clock;
  logger: Logger;
}

export interface DeviceStatus {
  capacity: ResourceList;
  /** The part of the capacity that is healthy. */
  healthy: ResourceList;
  shared: NonNullable<NodeStatus['devices']>;
}

export interface DeviceRequest {
  record: TaskRecord;
  container: Container;
  containerRecord: ContainerRecord;
  /** Called when the node's devices change while the container waits for them. */
  wake: () => void;
}

/** How often the agent looks for changed CDI spec files. Their directories need not exist, so it polls. */
export const cdiIntervalMs = 5000;

export class NodeDevices {
  readonly #options: NodeDevicesOptions;
  readonly #pool: DevicePool;
  readonly #plugins: PluginRegistry;
  readonly #known: KnownResources;
  readonly #loop: Loop;
  readonly #waiting = new Map<ContainerRecord, () => void>();
  /** Every device that a CDI spec names, including those that tasks cannot request. */
  #named: readonly Device[] = [];
  #specsVersion = '';
  #reported = '';
  #onChange: () => void = () => {};

  static async open(options: NodeDevicesOptions): Promise<NodeDevices> {
    const devices = new NodeDevices(options);
    await devices.#readSpecs();
    return devices;
  }

  private constructor(options: NodeDevicesOptions) {
    this.#options = options;
    const { rootDirectory, hostRoot, sharedKinds = [], records, clock, logger } = options;
    this.#pool = new DevicePool([], records, sharedKinds);
    this.#known = new KnownResources(rootDirectory, logger);
    const { sources } = this.#known;
    this.#plugins = new PluginRegistry({
      directory: join(hostRoot, devicePluginsPath),
      expected: Object.keys(sources).filter((resource) => sources[resource] === 'plugin'),
      sharedKinds,
      onChange: () => this.#update(),
      clock,
      logger,
    });
    const step = (): Promise<void> => this.#readSpecs();
    this.#loop = new Loop({ name: 'cdi-specs', step, intervalMs: cdiIntervalMs, clock, logger });
  }

  /** Sets the function to call when `status()` changes. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  start(): void {
    this.#plugins.start();
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#plugins.stop(), this.#loop.stop()]);
  }

  status(): DeviceStatus {
    const none = Object.fromEntries(this.#deviceResources().map((resource) => [resource, '0']));
    const capacity = { ...none, ...this.#pool.capacity() };
    const healthy = { ...capacity };
    for (const [resource, plugin] of this.#plugins.current()) {
      capacity[resource] = String(plugin.all.length);
      healthy[resource] = String(plugin.healthy.length);
    }
    return { capacity, healthy, shared: this.#pool.shared() };
  }

  /**
   * Assigns devices to a container, and notes them in its record. Returns the edits to apply to the container,
   * or the reason why it must wait.
   */
  async prepare(request: DeviceRequest): Promise<ContainerEdits[] | ContainerStartFailure> {
    const { containerRecord, wake } = request;
    this.#waiting.set(containerRecord, wake);
    const edits = await this.#assign(request);
    if (!Array.isArray(edits)) return edits;
    this.#waiting.delete(containerRecord);
    // The devices of one CDI spec have the same object for the edits that they share.
    return [...new Set(edits)];
  }

  async #assign(request: DeviceRequest): Promise<ContainerEdits[] | ContainerStartFailure> {
    const { record, container, containerRecord } = request;
    const edits: ContainerEdits[] = [];
    const fromSpecs: ResourceList = {};
    for (const [resource, count] of Object.entries(amountsOf(container.resources))) {
      if (count === 0 || !resource.includes('/')) continue;
      const isGranted = containerRecord.pluginDevices?.[resource]?.granted?.bootId === this.#options.bootId;
      if (isGranted || this.#plugins.current().has(resource)) {
        const added = await this.#fromPlugin(containerRecord, resource, count).catch(
          (error: unknown): ContainerStartFailure => ({
            reason: 'DevicePluginError',
            message: `the device plugin for ${resource} could not prepare container ${container.name}: ${messageOf(error)}`,
          }),
        );
        if (!Array.isArray(added)) return added ?? unavailable(request, [resource]);
        edits.push(...added);
      } else if (this.#deviceResources().includes(resource) || resource in this.#pool.capacity()) {
        if (!(resource in this.#pool.capacity())) return unavailable(request, [resource]);
        delete containerRecord.pluginDevices?.[resource];
        fromSpecs[resource] = String(count);
      }
    }
    const rest = { ...container, resources: { limits: fromSpecs } };
    const assigned = this.#pool.assign(rest, containerRecord, record.task.spec);
    return assigned ? [...edits, ...assigned] : unavailable(request, Object.keys(fromSpecs));
  }

  async #fromPlugin(
    container: ContainerRecord,
    resource: string,
    count: number,
  ): Promise<ContainerEdits[] | undefined> {
    const { bootId, hostRoot } = this.#options;
    const allocations = (container.pluginDevices ??= {});
    const taken = (): Set<string> => this.#pool.taken(container);
    // An init container gave up its devices when it finished, and runs again if its task restarts.
    if (
      container.role === 'init' &&
      allocations[resource]?.ids.some((id) => taken().has(`${resource}=${id}`))
    )
      delete allocations[resource];
    const plugin = this.#plugins.current().get(resource);
    const response = await allocateFromPlugin({ resource, count, allocations, plugin, taken, bootId });
    if (!response) return undefined;
    // The container may have had devices of this resource from a CDI spec, before the plugin registered.
    if (container.devices)
      container.devices = container.devices.filter((name) => !name.startsWith(`${resource}=`));
    const own = await editsOf(response, (path) => machinePath(path, { hostRoot }));
    return [own, ...(await this.#cdiEdits(cdiNamesOf(response)))];
  }

  async #cdiEdits(names: readonly string[]): Promise<ContainerEdits[]> {
    // A plugin may write the spec while it handles Allocate.
    if (names.length > 0) await this.#readSpecs();
    return names.flatMap((name) => {
      const device = this.#named.find((each) => qualifiedName(each) === name);
      if (device) return device.edits;
      const directories = this.#options.cdiDirectories.join(' or ');
      throw new Error(`it names the CDI device ${name}, which no spec in ${directories} describes`);
    });
  }

  #deviceResources(): string[] {
    const { counted = [] } = this.#options;
    return Object.keys(this.#known.sources).filter((resource) => !counted.includes(resource));
  }

  async #readSpecs(): Promise<void> {
    const { cdiDirectories, logger } = this.#options;
    const version = await specFilesVersion(cdiDirectories);
    if (version !== this.#specsVersion) {
      this.#named = await readDevices(cdiDirectories, logger);
      this.#specsVersion = version;
      this.#pool.update(allocatableDevices(this.#named));
    }
    this.#update();
  }

  #update(): void {
    this.#known.add(
      Object.fromEntries([
        ...Object.keys(this.#pool.capacity()).map((resource) => [resource, 'cdi']),
        ...[...this.#plugins.current().keys()].map((resource) => [resource, 'plugin']),
      ]),
    );
    for (const container of this.#waiting.keys())
      if (container.life.state !== 'waiting') this.#waiting.delete(container);
    const status = JSON.stringify(this.status());
    if (status === this.#reported) return;
    this.#reported = status;
    this.#onChange();
    for (const wake of this.#waiting.values()) wake();
  }
}

function unavailable(
  { record, container }: DeviceRequest,
  resources: readonly string[],
): ContainerStartFailure {
  return {
    reason: 'DevicesTaken',
    message: `the devices that container ${container.name} requests (${resources.join(', ')}) are in use, unhealthy or missing on node ${record.task.spec.nodeName}, or their device plugin is not running`,
  };
}
