/**
 * Tests which container driver works on this machine, and explains the result in a human-readable message.
 */
import { access, constants, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { readIfExists, unifiedCgroupIn } from '../cgroup/cgroup-files.ts';
import { type Cgroups, detectCgroups } from '../cgroup/cgroups.ts';
import { toolEnvironment, tryCommand } from '../command.ts';
import { isRootless, overlayAttributes } from '../rootless.ts';
import { idMappingProblem } from '../runtime/oci/id-mapping.ts';
import { isAtOrBelow } from '../runtime/oci/node-files.ts';
import { rootlessProblem } from '../runtime/rootless-container.ts';
import type { DriverName } from '../runtime/runtime.ts';
import { removeTaskDirectory } from '../volumes/task-directory.ts';

export type DriverChoice = 'auto' | DriverName;

export interface Preflight {
  driver: DriverName;
  /**
   * Explains why this container runtime driver was chosen. The text is shown in the node's Unconfined
   * condition, which reports whether tasks run without isolation.
   */
  reason: string;
  cgroups?: Cgroups;
  /** The reason why user namespaces are unavailable. Unset if they work. */
  userNamespaceProblem?: string;
  /** The reason why the node cannot run images. Unset if it can. */
  imageProblem?: string;
}

export interface PreflightOptions {
  rootDirectory: string;
  cgroupParent: string;
  /**
   * The endpoint of a containerd that is already running. If set, the preflight check does not require the
   * containerd program to be installed.
   */
  criEndpoint?: string | undefined;
}

const tools = {
  oci: ['runc', 'conmon', 'umoci', 'skopeo', 'cgcreate'],
  cri: ['containerd', 'ctr', 'runc', 'umoci', 'skopeo', 'cgcreate', 'busybox'],
};

/**
 * Selects the driver with which the agent runs tasks. Throws ApiError ServiceUnavailable if a specific driver
 * was requested and cannot work on this machine.
 */
export async function preflight(wanted: DriverChoice, options: PreflightOptions): Promise<Preflight> {
  if (wanted === 'unconfined')
    return plainProcesses('the agent was started with --driver=unconfined', options);
  const driver = wanted === 'cri' ? 'cri' : 'oci';
  let problem = await containerProblem(driver, options);
  if (problem === undefined) {
    const { cgroups, cgroupProblem } = await openCgroups(options.cgroupParent);
    if (cgroups || (isRootless && driver === 'oci')) {
      const userNamespaceProblem = await userRangesProblem(driver, options);
      const containers = `tasks run in ${isRootless ? 'rootless ' : ''}containers`;
      return {
        ...(userNamespaceProblem === undefined ? {} : { userNamespaceProblem }),
        driver,
        reason: cgroups
          ? `${containers}, limited by cgroup v${cgroups.version}`
          : `${containers} without resource limits: ${cgroupProblem}`,
        ...(cgroups ? { cgroups } : {}),
      };
    }
    problem = cgroupProblem;
  }
  if (wanted !== 'auto')
    throw new ApiError(
      'ServiceUnavailable',
      `the container runtime selected with --driver ${wanted} cannot be used on this machine: ${problem}`,
    );
  return plainProcesses(problem ?? '', options);
}

/** Creates the parent cgroup of the node's tasks. */
async function openCgroups(cgroupParent: string): Promise<{ cgroups?: Cgroups; cgroupProblem?: string }> {
  const cgroups = await detectCgroups();
  if (!cgroups) return { cgroupProblem: 'no cgroup file system is mounted at /sys/fs/cgroup' };
  if (isRootless && cgroups.version === 1)
    return { cgroupProblem: 'only cgroup v2 can be used without root, but this machine has cgroup v1' };
  if (isRootless && !(await mayMoveTo(cgroupParent, cgroups)))
    return { cgroupProblem: 'the agent does not run in a delegated cgroup' };
  try {
    await cgroups.create(cgroupParent);
    return { cgroups };
  } catch (error) {
    return { cgroupProblem: `failed to create a cgroup: ${messageOf(error)}` };
  }
}

/** In cgroup v2, moving a process requires write access to the common ancestor of its old and new cgroups. */
function mayMoveTo(path: string, cgroups: Cgroups): Promise<boolean> {
  let ancestor = unifiedCgroupIn(readIfExists('/proc/self/cgroup'));
  while (!isAtOrBelow(path, ancestor) && ancestor !== '/') ancestor = dirname(ancestor);
  return succeeds(access(join(cgroups.directory(ancestor), 'cgroup.procs'), constants.W_OK));
}

/** Returns why tasks cannot have user IDs of their own. */
async function userRangesProblem(
  driver: DriverName,
  { rootDirectory }: PreflightOptions,
): Promise<string | undefined> {
  if (driver === 'cri') return 'the cri driver does not support user namespaces';
  if (isRootless)
    return 'the node is rootless, so all its containers share one user namespace, whose root is an ordinary user of the machine';
  return idMappingProblem(rootDirectory);
}

async function plainProcesses(why: string, { rootDirectory }: PreflightOptions): Promise<Preflight> {
  const imageProblem = await rootlessProblem(rootDirectory);
  const images =
    imageProblem === undefined
      ? 'containers that specify an image can still run, in user namespaces'
      : `containers that specify an image cannot run on this node: ${imageProblem}`;
  return {
    driver: 'unconfined',
    reason: `tasks run as plain processes without resource limits: ${why}; ${images}`,
    userNamespaceProblem: 'the node uses the unconfined driver, which runs tasks directly on the host',
    ...(imageProblem === undefined ? {} : { imageProblem }),
  };
}

async function containerProblem(
  driver: keyof typeof tools,
  { rootDirectory, criEndpoint }: PreflightOptions,
): Promise<string | undefined> {
  if (process.platform !== 'linux')
    return `containers require Linux, but this machine runs ${process.platform}`;
  if (process.getuid?.() !== 0) return 'the agent is not running as root';
  const isUnused = (tool: string): boolean =>
    (criEndpoint !== undefined && tool === 'containerd') || (isRootless && tool === 'cgcreate');
  const missing = await missingTools(tools[driver].filter((tool) => !isUnused(tool)));
  if (missing.length > 0) return `required tools are not installed: ${missing.join(', ')}`;
  return overlayProblem(rootDirectory);
}

async function missingTools(wanted: readonly string[]): Promise<string[]> {
  const directories = toolEnvironment.PATH.split(':');
  const isThere = async (tool: string): Promise<boolean> => {
    const tries = await Promise.allSettled(
      directories.map((directory) => access(join(directory, tool), constants.X_OK)),
    );
    return tries.some(({ status }) => status === 'fulfilled');
  };
  const found = await Promise.all(wanted.map(isThere));
  return wanted.filter((_tool, index) => !found[index]);
}

/**
 * Tries an overlay mount, which some file systems and sandboxes do not allow. Returns the error message if it
 * fails.
 */
async function overlayProblem(rootDirectory: string): Promise<string | undefined> {
  const home = join(rootDirectory, 'preflight');
  const [lower, upper, work, merged = ''] = ['lower', 'upper', 'work', 'merged'].map((name) =>
    join(home, name),
  );
  try {
    // An earlier agent process may have been killed during this overlay mount test. Remove any mount that it
    // left behind.
    await removeTaskDirectory(home);
    for (const directory of [lower, upper, work, merged]) await mkdir(`${directory}`, { recursive: true });
    const options = `lowerdir=${lower},upperdir=${upper},workdir=${work}${overlayAttributes}`;
    const mount = ['-t', 'overlay', 'overlay', '-o', options, merged];
    const { exitCode, stderr } = await tryCommand('mount', mount);
    if (exitCode === 0) return undefined;
    return `overlay file systems cannot be mounted in ${rootDirectory}: ${stderr.trim()}`;
  } finally {
    await removeTaskDirectory(home);
  }
}
