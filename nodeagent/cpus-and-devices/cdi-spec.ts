/**
 * Container Device Interface: JSON or YAML files in which vendors say which devices a node has and what a
 * container needs to use one (https://github.com/cncf-tags/container-device-interface). Names are
 * `vendor.com/class=device`.
 */
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { qualifiedNameError } from '../../api/meta/names.ts';
import type { Logger } from '../../lib/logger.ts';

export interface DeviceNode {
  /** The device's path in the container. */
  path: string;
  /** The device's path on the node, if it differs from `path`. */
  hostPath?: string;
  type?: string;
  major?: number;
  minor?: number;
  fileMode?: number;
  uid?: number;
  gid?: number;
  /** The cgroup device permissions: any combination of `r`, `w` and `m`, or `none`. */
  permissions?: string;
}

/** The environment variables, device nodes, mounts, hooks and groups to add to a container that uses a device. */
export interface ContainerEdits {
  env?: string[];
  deviceNodes?: DeviceNode[];
  mounts?: { hostPath: string; containerPath: string; type?: string; options?: string[] }[];
  hooks?: { hookName: string; path: string; args?: string[]; env?: string[]; timeout?: number }[];
  /** The groups that the container's processes need in order to open the device. */
  additionalGids?: number[];
}

export interface Device {
  /** The extended resource that this device counts towards, as `vendor.com/class`. */
  resource: string;
  name: string;
  /** Other names of the same device. */
  aliases?: string[];
  model?: string;
  /** True if no container may get the device, because it is unhealthy or its health is unknown. */
  isOutOfService?: true;
  /**
   * The changes to make to a container that uses this device. The changes shared by all devices of this kind
   * come first, followed by the changes specific to this device.
   */
  edits: ContainerEdits[];
}

interface Spec {
  kind: string;
  devices: { name: string; containerEdits?: ContainerEdits }[];
  containerEdits?: ContainerEdits;
}

/** Reads every device that the CDI spec files name. Later directories override earlier ones. */
export async function readDevices(directories: readonly string[], logger: Logger): Promise<Device[]> {
  const devices = new Map<string, Device>();
  for (const file of await specFiles(directories)) {
    try {
      const named = parseDevices(await readFile(file, 'utf8'), await yamlParser(file));
      for (const device of named) devices.set(qualifiedName(device), device);
    } catch (error) {
      logger.warn({ file, err: error }, 'ignoring a CDI spec file that is invalid or unreadable');
    }
  }
  return [...devices.values()];
}

/** Returns a text that changes when a spec file is added, changed or removed. Empty if there is none. */
export async function specFilesVersion(directories: readonly string[]): Promise<string> {
  const versionOf = async (file: string): Promise<string> => {
    const stats = await stat(file).catch(() => undefined);
    return `${file} ${stats?.ino} ${stats?.size} ${stats?.ctimeMs}`;
  };
  return (await Promise.all((await specFiles(directories)).map(versionOf))).join('\n');
}

async function specFiles(directories: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const directory of directories) {
    const names = (await readdir(directory).catch(() => [])).filter((name) => /\.(json|ya?ml)$/.test(name));
    files.push(...names.sort().map((name) => join(directory, name)));
  }
  return files;
}

/** Matches the CDI kinds that device plugins generate. Tasks request those devices by the plugin's resource name. */
const pluginKind = /(^|\.)(device-plugin\.|cdi\.k8s\.io\/)/;

/**
 * Returns the devices that tasks can request, each one once. `all` stands for all devices of a kind, and
 * vendors list a GPU under several names, such as its index and its UUID. The first name is kept.
 */
export function allocatableDevices(named: readonly Device[]): Device[] {
  const devices = new Map<string, Device>();
  for (const device of named) {
    if (device.name === 'all' || pluginKind.test(device.resource)) continue;
    const identity = identityOf(device);
    const first = devices.get(identity);
    devices.set(identity, first ? { ...first, aliases: [...(first.aliases ?? []), device.name] } : device);
  }
  return [...devices.values()];
}

/**
 * Identifies a GPU by its device files and variables. Other devices are identified by name, because a spec
 * may list a file such as /dev/fuse many times so that many tasks can use it.
 */
function identityOf(device: Device): string {
  const { deviceNodes = [], env = [] } = device.edits.at(-1) ?? {};
  if (!device.resource.endsWith('/gpu') || deviceNodes.length === 0) return qualifiedName(device);
  const files = deviceNodes.map(({ path, hostPath = path }) => `${hostPath}:${path}`);
  return JSON.stringify([device.resource, files.sort(), env]);
}

/** Returns a device's qualified name, followed by those of its aliases. */
export function allNames({ resource, name, aliases = [] }: Device): string[] {
  return [name, ...aliases].map((each) => `${resource}=${each}`);
}

export function qualifiedName({ resource, name }: Device): string {
  return `${resource}=${name}`;
}

/** Returns the devices of a CDI spec. Throws an Error that describes the problem if the spec is invalid. */
export function parseDevices(text: string, parse: Parse): Device[] {
  const { kind, devices, containerEdits = {} } = parseSpec(text, parse);
  return devices.map(({ name, containerEdits: own = {} }) => ({
    resource: kind,
    name,
    edits: [containerEdits, own],
  }));
}

type Parse = (text: string) => unknown;

async function yamlParser(file: string): Promise<Parse> {
  return file.endsWith('.json') ? JSON.parse : (await import('yaml')).default.parse;
}

function parseSpec(text: string, parse: Parse): Spec {
  const spec = parse(text) as Partial<Spec> | null;
  const problem = typeof spec?.kind === 'string' ? qualifiedNameError(spec.kind) : 'is missing';
  if (problem || !spec?.kind?.includes('/'))
    throw new Error(`kind ${problem ?? 'must have a vendor prefix, as in vendor.com/class'}`);
  if (!Array.isArray(spec.devices)) throw new Error('devices must be a list');
  for (const { name, containerEdits } of spec.devices) {
    if (typeof name !== 'string' || !/^[A-Za-z0-9][A-Za-z0-9_.:-]*$/.test(name))
      throw new Error(`${JSON.stringify(name)} is not a valid device name`);
    const { deviceNodes = [] } = containerEdits ?? {};
    if (!Array.isArray(deviceNodes) || deviceNodes.some((node) => typeof node?.path !== 'string'))
      throw new Error(`the deviceNodes of device ${name} must be a list of entries with a path`);
  }
  for (const { containerEdits } of [spec, ...spec.devices]) {
    const { additionalGids = [] } = containerEdits ?? {};
    if (!Array.isArray(additionalGids) || !additionalGids.every((gid) => Number.isInteger(gid) && gid >= 0))
      throw new Error(`additionalGids must be a list of group IDs, not ${JSON.stringify(additionalGids)}`);
  }
  return spec as Spec;
}
