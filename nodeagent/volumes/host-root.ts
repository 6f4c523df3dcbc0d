/**
 * The node's host root is the directory that holds /var/log and /var/lib/kubelet for add-ons. It is `/` for
 * a node that has its machine to itself. A node that shares its machine has a private host root, and this
 * module redirects host paths there (docs/design/0058).
 *
 * Invariant: with a private host root, no host path in /var/log or /var/lib/kubelet leads to the machine's.
 */
import { existsSync } from 'node:fs';
import { type FileHandle, mkdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { isWithin } from '../../lib/platform.ts';
import {
  type AllowedPath,
  findAllowedPath,
  type HostPathRequest,
  openHostPath,
  resolveRealPath,
} from './host-path.ts';

export const podLogsPath = '/var/log/pods';
export const containerLogsPath = '/var/log/containers';
export const kubeletPath = '/var/lib/kubelet';
export const devicePluginsPath = '/var/lib/kubelet/device-plugins';
export const pluginRegistryPath = '/var/lib/kubelet/plugins_registry';

/** The directories that a kubelet creates, and that charts mount with the type `Directory`. */
const kubeletDirectories = [
  podLogsPath,
  containerLogsPath,
  devicePluginsPath,
  '/var/lib/kubelet/plugins',
  pluginRegistryPath,
  '/var/lib/kubelet/pods',
];

/** The directories that are always in the host root. */
const nodeDirectories = ['/var/log', kubeletPath];
/** The directories in which add-ons keep state. A path below them that the machine lacks goes to the host root. */
const systemDirectories = ['/etc', '/lib', '/opt', '/run', '/usr', '/var'];

export interface HostPathSettings {
  /** Defaults to `/`. */
  hostRoot?: string;
  allowedHostPaths?: readonly AllowedPath[];
}

/** Creates the directories that add-ons expect. A failure is only logged, because other tasks need none. */
export async function createKubeletDirectories(hostRoot: string, logger: Logger): Promise<void> {
  for (const path of kubeletDirectories.map((each) => join(hostRoot, each)))
    await mkdir(path, { recursive: true, mode: 0o755 }).catch((error: unknown) =>
      logger.warn({ path, err: error }, 'failed to create a directory that node add-ons use'),
    );
}

/** Returns the path on the machine that holds the node's `path`. */
export async function machinePath(
  path: string,
  { hostRoot = '/', allowedHostPaths = [] }: HostPathSettings,
): Promise<string> {
  if (hostRoot === '/') return path;
  const { real, exists } = await resolveRealPath(path);
  const own = [resolve(path), real].find((each) => nodeDirectories.some((root) => isWithin(root, each)));
  if (own !== undefined) return join(hostRoot, own);
  if (exists || !systemDirectories.some((root) => isWithin(root, real))) return path;
  // If the allowlist permits writing to this path, the administrator wants the data there, so do not redirect it.
  if ((await findAllowedPath(real, allowedHostPaths))?.writable) return path;
  // If the machine has the parent directory, create it in the host root too. The type FileOrCreate needs it.
  if (existsSync(dirname(real))) await mkdir(join(hostRoot, dirname(real)), { recursive: true, mode: 0o755 });
  return join(hostRoot, real);
}

/**
 * Like `openHostPath`, for a path as the node's tasks name it. With `allowsAny`, the allowlist does not
 * restrict the path.
 */
export async function openNodePath(
  request: HostPathRequest,
  node: HostPathSettings,
  { allowsAny }: { allowsAny: boolean },
): Promise<FileHandle> {
  const { hostRoot = '/', allowedHostPaths = [] } = node;
  const path = await machinePath(request.path, node);
  if (path === request.path) return openHostPath(request, allowsAny ? everything : allowedHostPaths);
  const inHostRoot = allowedHostPaths.map((entry) => ({ ...entry, path: join(hostRoot, entry.path) }));
  try {
    return await openHostPath({ ...request, path }, allowsAny ? everything : inHostRoot);
  } catch (error) {
    throw new Error(messageOf(error).replaceAll(hostRoot, ''), { cause: error });
  }
}

const everything: readonly AllowedPath[] = [{ path: '/', writable: true }];
