/**
 * Allocates a plugin's devices to a container, and converts the plugin's response to container edits.
 *
 * Invariant: no await lies between finding a device free and noting it in the container's record, so two
 * containers never get the same device. The agent saves that record before it creates the container.
 */
import type { ContainerEdits } from '../cdi-spec.ts';
import type { ContainerResponse } from './plugin-api.ts';
import type { Plugin } from './plugin-registry.ts';

/** A container's devices of one plugin, as stored in its record. */
export interface PluginAllocation {
  ids: string[];
  /** The plugin's response to Allocate. It is valid until the machine reboots. */
  granted?: { response: ContainerResponse; bootId: string; needsPreStart: boolean };
}

export interface AllocationRequest {
  resource: string;
  count: number;
  /** The container's allocations by resource name, which `allocateFromPlugin` updates. */
  allocations: Record<string, PluginAllocation>;
  /** Unset if the resource has no plugin any more. */
  plugin: { connection: Plugin['connection'] | undefined; healthy: () => string[] } | undefined;
  /** Returns the devices that other containers hold, as `resource=id`. */
  taken: () => ReadonlySet<string>;
  bootId: string;
}

/**
 * Returns the plugin's response for a container that is about to start, or undefined if the plugin is
 * disconnected or has too few free, healthy devices. Throws if a call to the plugin fails. As under the
 * kubelet, a container that restarts keeps its devices, and the plugin gets no second Allocate.
 */
export async function allocateFromPlugin(request: AllocationRequest): Promise<ContainerResponse | undefined> {
  const { resource, allocations, plugin, bootId } = request;
  const { connection } = plugin ?? {};
  if (allocations[resource]?.granted?.bootId !== bootId) {
    const allocation = connection && (await reserve(request, connection));
    if (!connection || !allocation) return undefined;
    const response = await connection.client.allocate(allocation.ids);
    allocation.granted = { response, bootId, needsPreStart: connection.options.preStartRequired };
  }
  const { ids = [], granted } = allocations[resource] ?? {};
  if (connection?.options.preStartRequired) await connection.client.preStart(ids);
  return granted?.needsPreStart && !connection ? undefined : granted?.response;
}

/** Chooses devices and notes them in the container's record. Prefers those that the container already has. */
async function reserve(
  { resource, count, allocations, plugin, taken }: AllocationRequest,
  { client, options }: NonNullable<Plugin['connection']>,
): Promise<PluginAllocation | undefined> {
  const free = (): string[] => {
    const held = taken();
    return (plugin?.healthy() ?? []).filter((id) => !held.has(`${resource}=${id}`));
  };
  const before = free();
  if (before.length < count) return undefined;
  const kept = (allocations[resource]?.ids ?? []).filter((id) => before.includes(id));
  const asks = options.getPreferredAllocationAvailable && kept.length < count;
  const preferred = asks ? await client.preferred(before, count) : kept;
  const available = new Set(free());
  const ids = [...new Set([...preferred, ...available])].filter((id) => available.has(id)).slice(0, count);
  if (ids.length < count) return undefined;
  allocations[resource] = { ids };
  return allocations[resource];
}

/** Returns the CDI devices that a response names, in its field or in `cdi.k8s.io/` annotations. */
export function cdiNamesOf({ cdiDevices, annotations }: ContainerResponse): string[] {
  const annotated = Object.entries(annotations).filter(([key]) => key.startsWith('cdi.k8s.io/'));
  return [...cdiDevices.map(({ name }) => name), ...annotated.flatMap(([, names]) => names.split(','))];
}

/** Converts the variables, mounts and device files of a plugin's response. `locate` translates a mount's host path. */
export async function editsOf(
  { envs, mounts, devices }: ContainerResponse,
  locate: (hostPath: string) => Promise<string>,
): Promise<ContainerEdits> {
  return {
    env: Object.entries(envs).map(([name, value]) => `${name}=${value}`),
    mounts: await Promise.all(
      mounts.map(async ({ containerPath, hostPath, readOnly }) => ({
        containerPath,
        hostPath: await locate(hostPath),
        options: ['rbind', 'rprivate', readOnly ? 'ro' : 'rw'],
      })),
    ),
    deviceNodes: devices.map(({ containerPath, hostPath, permissions }) => ({
      path: containerPath || hostPath,
      hostPath,
      permissions: permissions || 'rwm',
    })),
  };
}
