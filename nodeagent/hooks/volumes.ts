/**
 * Prepares the container's volume mounts. Must run after the environment hook, because `subPathExpr` may
 * reference variables.
 */

import { rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { VolumeMount } from '../../api/kinds/tasks/task-volume-mounts.ts';
import { isRelativePath } from '../../api/meta/names.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { messageOf } from '../../lib/errors.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { apiAccessMounts, hasApiAccess } from '../volumes/api-access.ts';
import { terminatingClaimUser, usersOfPath } from '../volumes/claim-users.ts';
import { isPlainProcess, type Postponement, type Start, type StartHook } from './hook.ts';
import { waitForVolumes } from './prepare-volumes.ts';
import { TextBudget, unknownVariable, variablesOf, withVariables } from './variable-references.ts';

const retryMs = 500;

export const volumesHook: StartHook = async (start) => {
  const { node, record, container, cid, spec, volumes } = start;
  const access = hasApiAccess(node, record.task.spec) ? apiAccessMounts(container) : [];
  const volumeMounts = [...(container.volumeMounts ?? []), ...access];
  const variables = variablesOf(spec.env ?? []);
  if (volumeMounts.length === 0) return undefined;
  if (isPlainProcess(start))
    return isWorkingDirectory(start, volumeMounts)
      ? enterVolume(start, volumeMounts)
      : showSandbox(start, volumeMounts);
  const user = terminatingClaimUser(record, start.tasks());
  if (user) {
    const message = `PersistentVolumeClaim ${JSON.stringify(user.claim)} is still in use by task ${user.task}, which is terminating`;
    return { reason: 'ClaimInUse', message, retryAtMs: start.nowMs() + retryMs };
  }
  const wrong = subPathsProblem(volumeMounts, variables);
  if (wrong) return { reason: 'CreateContainerConfigError', message: wrong };
  try {
    const waiting = awaitMounters(start, volumeMounts);
    if (waiting) return waiting;
    await finishGrowth(start);
    const mounts = volumeMounts.map((mount) => withSubPath(mount, variables));
    const warn = (message: string): void => start.onEvent('Warning', 'MountNotPropagated', message);
    spec.mounts = [...(spec.mounts ?? []), ...(await volumes.mount(cid, mounts, warn))];
    return undefined;
  } catch (error) {
    return { reason: 'FailedMount', message: messageOf(error) };
  }
};

/** Some nodes grow an encrypted volume only while it is unmounted, so they use the moment before a container starts. */
async function finishGrowth({ node, record, tasks, onEvent }: Start): Promise<void> {
  const isRunning = ({ containers }: TaskRecord): boolean =>
    containers.some(({ life }) => life.state === 'running');
  for (const path of Object.values(record.task.spec.claimPaths ?? {}))
    await node.claims
      ?.finishGrowth(path, () => !usersOfPath(path, tasks()).some(isRunning))
      .catch((error: unknown) => onEvent('Warning', 'FileSystemResizeFailed', messageOf(error)));
}

/** Starts to mount the volumes that need a mounter, and returns why the container waits. Throws if a mount fails. */
function awaitMounters(start: Start, mounts: readonly VolumeMount[]): Postponement | undefined {
  const { container, volumes, wake } = start;
  const needed = volumes.mountedBy(mounts).flatMap((volume) => volume.plugin.toMount?.(volume) ?? []);
  if (volumes.mounts.mount(container.name, needed, wake)) return undefined;
  return waitForVolumes(
    start,
    `waiting for volumes to be mounted: ${needed.map(({ name }) => name).join(', ')}`,
  );
}

/** Returns whether the only mount is the container's working directory, and its type allows that. */
function isWorkingDirectory({ volumes, spec }: Start, [mount, ...others]: readonly VolumeMount[]): boolean {
  if (!mount || others.length > 0 || mount.subPath || mount.mountPath !== spec.workingDir) return false;
  return volumes.mountedBy([mount]).some(({ plugin }) => plugin.canBeWorkingDirectory);
}

/** A plain process cannot have mounts, so it starts in the volume's directory on the node. */
async function enterVolume(
  { cid, spec, volumes }: Start,
  mounts: readonly VolumeMount[],
): Promise<undefined> {
  for (const { source } of await volumes.mount(cid, mounts)) spec.workingDir = source;
}

/**
 * Sets up the Mesos sandbox (working directory) volume for a task that runs as a plain host process. Such a
 * task cannot have mounts. Its environment and working directory are therefore rewritten to use the volume's
 * host path instead of the mount path. Also creates a `stdout` link in the sandbox that points to the log
 * file.
 */
async function showSandbox(
  { cid, spec, volumes }: Start,
  mounts: readonly VolumeMount[],
): Promise<Postponement | undefined> {
  if (mounts.some(({ mountPath, subPath }) => mountPath !== sandboxPath || subPath !== undefined))
    return {
      reason: 'ContainerCannotRun',
      message: 'cannot mount volumes on this node, which runs tasks as plain processes (--driver=unconfined)',
    };
  const [{ source } = { source: '' }] = await volumes.mount(cid, mounts);
  const suffix = `=${sandboxPath}`;
  spec.env = (spec.env ?? []).map((entry) =>
    entry.endsWith(suffix) ? `${entry.slice(0, -suffix.length)}=${source}` : entry,
  );
  if (spec.workingDir === sandboxPath) spec.workingDir = source;
  const output = join(source, 'stdout');
  await rm(output, { force: true });
  if (spec.logPath !== undefined) await symlink(spec.logPath, output);
  return undefined;
}

function withSubPath(mount: VolumeMount, variables: ReadonlyMap<string, string>): VolumeMount {
  const { subPathExpr, ...rest } = mount;
  return subPathExpr === undefined ? mount : { ...rest, subPath: withVariables(subPathExpr, variables) };
}

function subPathsProblem(
  mounts: readonly VolumeMount[],
  variables: ReadonlyMap<string, string>,
): string | undefined {
  const budget = new TextBudget();
  try {
    return mounts.map((mount) => subPathProblem(mount, variables, budget)).find(Boolean);
  } catch (error) {
    return `subPathExpr: ${messageOf(error)}`;
  }
}

/**
 * Returns an error message if `subPathExpr` references an undefined variable or expands to a path outside the
 * volume.
 */
function subPathProblem(
  { subPathExpr }: VolumeMount,
  variables: ReadonlyMap<string, string>,
  budget: TextBudget,
): string | undefined {
  if (subPathExpr === undefined) return undefined;
  const unknown = unknownVariable(subPathExpr, variables);
  if (unknown !== undefined)
    return `subPathExpr ${subPathExpr}: the container has no environment variable ${unknown}`;
  const subPath = withVariables(subPathExpr, variables, budget);
  if (isRelativePath(subPath)) return undefined;
  return `subPathExpr ${subPathExpr} expands to ${subPath}, but must be a relative path without ..`;
}
