/** Turns a bind mount into a hostPath volume, for a local cluster, whose nodes see the files of this machine. */
import { existsSync, readFileSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { HostPathType } from '../../../api/kinds/tasks/volume-types/host-path.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { isWithin } from '../../../lib/platform.ts';
import { shownPath } from '../file/local-file.ts';
import type { Mount } from '../file/mounts.ts';
import type { Warn } from '../file/value.ts';

export interface HostPathSource {
  type: 'hostPath';
  path: string;
  pathType?: HostPathType | undefined;
  subPath?: string | undefined;
}

/**
 * A container can replace anything inside a directory that it writes to with a symbolic link. A source in such a
 * directory is therefore mounted as a subPath of it, in which the agent follows no links.
 */
export function machinePathOf(mount: Mount, all: readonly Mount[], warn: Warn): HostPathSource {
  const { at, source, createsSource } = mount;
  const real = realPathOf(source);
  const writable = all
    .filter((other) => !other.readOnly && other.source !== '/')
    .sort((left, right) => left.source.length - right.source.length);
  const outer = writable.map((other) => realPathOf(other.source)).find((path) => isInside(path, real));
  const linkedFrom = writable.find(
    (other) => isInside(other.source, source) && !isWithin(realPathOf(other.source), real),
  );
  if (linkedFrom)
    warn(
      at,
      `mounts ${real}, through a symbolic link in ${shownPath(linkedFrom.source)}, which containers can change`,
    );
  // A subPath would hide the file systems that are mounted below the source.
  if (outer !== undefined && !mount.propagation && !hasSubmounts(real))
    return { type: 'hostPath', path: outer, pathType: 'Directory', subPath: relative(outer, real) };
  const stats = statSync(source, { throwIfNoEntry: false });
  const mustExist = createsSource === 'never' || createsSource === 'unset';
  const pathType = stats && (mustExist || !stats.isDirectory()) ? pathTypeOf(stats) : undefined;
  return { type: 'hostPath', path: linkedFrom ? real : source, pathType };
}

const isInside = (directory: string, path: string): boolean =>
  path !== directory && isWithin(directory, path);

/** Resolves the symbolic links in a path whose last parts need not exist. */
export function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}

function hasSubmounts(path: string): boolean {
  const table = tryOrUndefined(() => readFileSync('/proc/self/mounts', 'utf8')) ?? '';
  return table.includes(` ${path.replaceAll(' ', '\\040')}/`);
}

function pathTypeOf(stats: Stats): HostPathType | undefined {
  if (stats.isDirectory()) return 'Directory';
  if (stats.isFile()) return 'File';
  if (stats.isSocket()) return 'Socket';
  if (stats.isCharacterDevice()) return 'CharDevice';
  return stats.isBlockDevice() ? 'BlockDevice' : undefined;
}
