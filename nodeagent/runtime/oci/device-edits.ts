/**
 * Converts a device's CDI container edits to parts of the OCI configuration. Device numbers and types that
 * the CDI spec omits are read from the host.
 */
import { stat } from 'node:fs/promises';
import { majorAndMinor } from '../../cgroup/disk-device.ts';
import type { ContainerEdits, DeviceNode } from '../../cpus-and-devices/cdi-spec.ts';
import { isRootless } from '../../rootless.ts';

/** A mount entry in the OCI config.json. */
export interface Mount {
  destination: string;
  type: string;
  source: string;
  options: string[];
}

export interface DeviceParts {
  env: string[];
  mounts: Mount[];
  /** The entries for `linux.devices` in config.json. */
  devices: object[];
  /**
   * The entries for `linux.resources.devices` in config.json that allow access to the devices. They go after
   * the entry that denies all devices.
   */
  rules: object[];
  hooks: Record<string, object[]>;
}

/** As in other CDI runtimes, a device file without an owner in the spec belongs to the container's `user`. */
export async function deviceParts(
  edits: readonly ContainerEdits[],
  user: { uid: number; gid: number } = { uid: 0, gid: 0 },
): Promise<DeviceParts> {
  const all = await Promise.all(edits.flatMap(({ deviceNodes = [] }) => deviceNodes.map(numbered)));
  // A user namespace cannot create device files, so a rootless node mounts those of the host.
  const mounted = isRootless ? all.filter(({ type }) => type !== 'p') : [];
  const nodes = all.filter((node) => !mounted.includes(node));
  const deviceMounts = mounted
    .filter(({ permissions }) => permissions !== 'none')
    .map(({ path, hostPath = path }) => ({
      destination: path,
      source: hostPath,
      type: 'bind',
      options: ['bind'],
    }));
  const accessible = nodes.filter(({ type, permissions }) => type !== 'p' && permissions !== 'none');
  const hooks: Record<string, object[]> = {};
  for (const { hookName, ...hook } of edits.flatMap((edit) => edit.hooks ?? []))
    (hooks[hookName] ??= []).push(hook);
  return {
    env: edits.flatMap(({ env = [] }) => env),
    mounts: edits
      .flatMap(({ mounts = [] }) =>
        mounts.map(
          ({ hostPath, containerPath, type = 'bind', options = ['rbind', 'ro', 'nosuid', 'nodev'] }) => ({
            destination: containerPath,
            source: hostPath,
            type,
            options,
          }),
        ),
      )
      .concat(deviceMounts),
    devices: nodes.map(({ path, type, major, minor, fileMode, uid, gid }) => ({
      path,
      type,
      major,
      minor,
      fileMode: fileMode ?? 0o666,
      uid: uid ?? user.uid,
      gid: gid ?? user.gid,
    })),
    rules: accessible.map(({ type, major, minor, permissions }) => ({
      allow: true,
      type: type === 'b' ? 'b' : 'c',
      major,
      minor,
      access: permissions || 'rwm',
    })),
    hooks,
  };
}

async function numbered(node: DeviceNode): Promise<DeviceNode> {
  if (node.type === 'p') return node;
  if (node.major !== undefined && node.minor !== undefined && node.type !== undefined) return node;
  const found = await stat(node.hostPath ?? node.path);
  return { ...node, type: found.isBlockDevice() ? 'b' : 'c', ...majorAndMinor(found.rdev) };
}
