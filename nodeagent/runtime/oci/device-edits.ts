/** A device's edits as parts of the OCI configuration. Reads what a spec leaves to the node: number and type. */
import { stat } from 'node:fs/promises';
import { majorAndMinor } from '../../cgroup/disk-device.ts';
import type { ContainerEdits, DeviceNode } from '../../cpus-and-devices/cdi-spec.ts';

/** A mount, as config.json says it. */
export interface Mount {
  destination: string;
  type: string;
  source: string;
  options: string[];
}

export interface DeviceParts {
  env: string[];
  mounts: Mount[];
  /** linux.devices */
  devices: object[];
  /** linux.resources.devices, after the rule that denies all. */
  rules: object[];
  hooks: Record<string, object[]>;
}

export async function deviceParts(edits: readonly ContainerEdits[]): Promise<DeviceParts> {
  const nodes = await Promise.all(edits.flatMap(({ deviceNodes = [] }) => deviceNodes.map(numbered)));
  const hooks: Record<string, object[]> = {};
  for (const { hookName, ...hook } of edits.flatMap((edit) => edit.hooks ?? []))
    (hooks[hookName] ??= []).push(hook);
  return {
    env: edits.flatMap(({ env = [] }) => env),
    mounts: edits.flatMap(({ mounts = [] }) =>
      mounts.map(
        ({ hostPath, containerPath, type = 'bind', options = ['rbind', 'ro', 'nosuid', 'nodev'] }) => ({
          destination: containerPath,
          source: hostPath,
          type,
          options,
        }),
      ),
    ),
    devices: nodes.map(({ path, type, major, minor, fileMode, uid, gid }) => ({
      path,
      type,
      major,
      minor,
      fileMode: fileMode ?? 0o666,
      uid: uid ?? 0,
      gid: gid ?? 0,
    })),
    rules: nodes.map(({ type, major, minor, permissions }) => ({
      allow: true,
      type,
      major,
      minor,
      access: permissions ?? 'rwm',
    })),
    hooks,
  };
}

async function numbered(node: DeviceNode): Promise<DeviceNode> {
  if (node.major !== undefined && node.minor !== undefined && node.type !== undefined) return node;
  const found = await stat(node.hostPath ?? node.path);
  return { ...node, type: found.isBlockDevice() ? 'b' : 'c', ...majorAndMinor(found.rdev) };
}
