/**
 * Container Device Interface: JSON or YAML files in which vendors say which devices a node has and what a
 * container needs to use one (https://github.com/cncf-tags/container-device-interface). Names are
 * `vendor.com/class=device`.
 */
import { readdir, readFile } from 'node:fs/promises';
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
  /** The cgroup device permissions: any combination of `r`, `w` and `m`. */
  permissions?: string;
}

/** The environment variables, device nodes, mounts and hooks to add to a container that uses a device. */
export interface ContainerEdits {
  env?: string[];
  deviceNodes?: DeviceNode[];
  mounts?: { hostPath: string; containerPath: string; type?: string; options?: string[] }[];
  hooks?: { hookName: string; path: string; args?: string[]; env?: string[]; timeout?: number }[];
}

export interface Device {
  /** The extended resource that this device counts towards, as `vendor.com/class`. */
  resource: string;
  name: string;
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

/**
 * Reads the devices from the CDI spec files. Later directories override earlier ones. A device named `all` is
 * skipped, because it is an alias for all devices of its kind.
 */
export async function readDevices(directories: readonly string[], logger: Logger): Promise<Device[]> {
  const devices = new Map<string, Device>();
  for (const directory of directories) {
    const files = (await readdir(directory).catch(() => [])).filter((name) => /\.(json|ya?ml)$/.test(name));
    for (const file of files.sort()) {
      try {
        const spec = parseSpec(await readFile(join(directory, file), 'utf8'), await yamlParser(file));
        for (const device of devicesOf(spec)) devices.set(qualifiedName(device), device);
      } catch (error) {
        logger.warn(
          { file: join(directory, file), err: error },
          'ignoring a CDI spec file that is invalid or unreadable',
        );
      }
    }
  }
  return [...devices.values()];
}

export function qualifiedName({ resource, name }: Device): string {
  return `${resource}=${name}`;
}

function devicesOf({ kind, devices, containerEdits = {} }: Spec): Device[] {
  return devices
    .filter(({ name }) => name !== 'all')
    .map(({ name, containerEdits: own = {} }) => ({ resource: kind, name, edits: [containerEdits, own] }));
}

type Parse = (text: string) => unknown;

async function yamlParser(file: string): Promise<Parse> {
  return file.endsWith('.json') ? JSON.parse : (await import('yaml')).default.parse;
}

/** Parses a CDI spec. Throws an Error that describes the problem if the spec is invalid. */
function parseSpec(text: string, parse: Parse): Spec {
  const spec = parse(text) as Partial<Spec> | null;
  const problem = typeof spec?.kind === 'string' ? qualifiedNameError(spec.kind) : 'is missing';
  if (problem || !spec?.kind?.includes('/'))
    throw new Error(`kind ${problem ?? 'must have a vendor prefix, as in vendor.com/class'}`);
  if (!Array.isArray(spec.devices)) throw new Error('devices must be a list');
  for (const { name } of spec.devices)
    if (typeof name !== 'string' || !/^[A-Za-z0-9][A-Za-z0-9_.:-]*$/.test(name))
      throw new Error(`${JSON.stringify(name)} is not a valid device name`);
  return spec as Spec;
}
