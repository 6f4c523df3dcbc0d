/** The ways of opening a volume that several plugins share. None follows a symbolic link inside a volume. */
import { type FileHandle, readlink } from 'node:fs/promises';
import { runsContainers } from '../../node/node-facts.ts';
import { openNodePath } from '../host-root.ts';
import { shareDirectory } from '../mount-modes.ts';
import { bindHandle, handlePath, openBelow } from '../safe-path.ts';
import type { MountSource, OpenRequest, TaskVolume } from './volume-plugin.ts';

/** Bind-mounts an open file or directory, and closes the handle. */
export async function bindOpened(
  handle: FileHandle,
  { place, propagation }: OpenRequest,
): Promise<MountSource> {
  try {
    await bindHandle(handle, place, propagation);
    return { source: place, origin: await readlink(handlePath(handle)) };
  } finally {
    await handle.close();
  }
}

/** Opens a writable directory that the agent has created. A missing subPath is created. */
export async function openDirectory(directory: string, request: OpenRequest): Promise<MountSource> {
  const source = request.subPath
    ? await bindOpened(await openBelow(directory, request.subPath, { create: true }), request)
    : { source: directory, origin: directory };
  return { ...source, volume: 'directory' };
}

/** Lets mounts propagate through the volume's own directory, if the container asks for that. */
export async function allowPropagation(
  { node, directory }: TaskVolume,
  { propagation }: OpenRequest,
): Promise<void> {
  if (propagation && runsContainers(node)) await shareDirectory(directory);
}

/** Opens a volume that a mounter has mounted. */
export async function openMounted(
  { name, node, mounted }: TaskVolume,
  request: OpenRequest,
): Promise<MountSource> {
  if (!mounted) throw new Error(`volume ${name} is not mounted on this node`);
  const { path, hostPathType: type, readOnly } = mounted;
  const { subPath } = request;
  const handle =
    type === undefined
      ? await openBelow(path, subPath ?? '', { create: !readOnly })
      : await openNodePath({ path, type, subPath, readOnly: request.readOnly || readOnly }, node, {
          allowsAny: false,
        });
  const isOwn = type === undefined && !readOnly;
  return { ...(await bindOpened(handle, request)), readOnly, ...(isOwn ? { volume: 'directory' } : {}) };
}
