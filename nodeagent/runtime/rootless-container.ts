/**
 * Runs a container without root privileges. The agent starts `runc run` in new user and mount namespaces,
 * where the current user is root and can mount the image. The mounts disappear when the process exits. No
 * cgroup limits apply.
 *
 * The container's directory holds config.json, upper/, work/, root/ and runc/. It also holds two PID files:
 * `namespace` identifies a process inside the new namespaces, and `pid` identifies the container's main
 * process.
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { tryCommand } from '../command.ts';
import { withRealParent } from '../mounts.ts';
import { namespaceRestrictions } from './namespace-restrictions.ts';
import { configJson, defaultSecurity } from './oci/config-json.ts';
import type { Mount } from './oci/device-edits.ts';
import { type PrepareExec, runtimeExec } from './oci/exec-command-line.ts';
import { readHostFacts } from './oci/host-facts.ts';
import { chosenSeccomp } from './oci/seccomp-choice.ts';
import type { ContainerSpec, ContainerStartFailure } from './runtime.ts';

/** Flags for `unshare` that map the current user to root and map no other users. */
const ownNamespaces = ['--user', '--map-root-user', '--mount'];

/**
 * A shell script that mounts the image and runs runc. Its arguments are the image's root directory, the
 * container's directory and the container ID. The `userxattr` option lets an unprivileged overlay mount store
 * its metadata.
 */
const script = `cd "$1" && mount -t overlay overlay -o "userxattr,lowerdir=$0,upperdir=upper,workdir=work" root &&
echo $$ > namespace && exec runc --root "$1/runc" --log /dev/null run --bundle . --pid-file pid "$2"`;

/** Writes the container's config.json and returns the command that runs the container until it exits. */
export async function prepareRootless(
  spec: ContainerSpec,
  { directory, seccompDirectory }: { directory: string; seccompDirectory: string },
): Promise<ContainerStartFailure | { command: string[] }> {
  const { root, security = defaultSecurity } = spec;
  if (root.from !== 'image')
    throw new Error(
      'cannot start a rootless container (one that runs without root on the node), because the container specifies no image',
    );
  if (/[,:\\]/.test(root.rootfs + directory))
    return refused(
      "the path of the agent's data directory contains a comma, colon or backslash, so the image cannot be mounted",
    );
  if (security.privileged) return refused('privileged containers are not supported');
  if (spec.hostPID || spec.hostIPC) return refused('hostPID and hostIPC are not supported');
  if (spec.mounts.some(({ propagation }) => propagation)) return refused('mountPropagation is not supported');
  for (const name of ['upper', 'work', 'root']) await mkdir(join(directory, name), { mode: 0o755 });
  const host = await readHostFacts();
  const seccomp = await chosenSeccomp(security, { host, directory: seccompDirectory });
  if (seccomp && 'reason' in seccomp) return seccomp;
  // Run the process as UID 0, even if the image specifies another user. UID 0 is the only user that is mapped
  // in the container's user namespace.
  const wanted = { ...spec, user: { uid: 0, gid: 0 }, security: { ...security, groups: [] } };
  const rootPath = await withRealParent(join(directory, 'root'));
  const config = configJson(wanted, { host, rootPath, sysfs: '/sys', seccomp });
  const text = JSON.stringify(withoutRoot(config as Config));
  // Make config.json readable only by its owner, because it holds the container's environment variables,
  // which may contain secrets.
  await writeFile(join(directory, 'config.json'), text, { mode: 0o600 });
  const command = ['unshare', ...ownNamespaces, 'sh', '-c', script, root.rootfs, directory, spec.cid];
  return { command };
}

interface Config {
  mounts: Mount[];
  process: { rlimits?: unknown; oomScoreAdj?: unknown };
  linux: { resources?: unknown; cgroupsPath?: unknown };
}

/**
 * Removes the settings that require root from a container's OCI configuration. Also makes the bind mount of
 * /sys recursive, because an unprivileged user may not bind-mount /sys without its submounts.
 */
function withoutRoot({ mounts, process, linux, ...config }: Config): object {
  const { rlimits: _files, oomScoreAdj: _score, ...ownProcess } = process;
  const { resources: _limits, cgroupsPath: _group, ...ownLinux } = linux;
  const ownMounts = mounts
    .filter(({ type }) => type !== 'cgroup')
    .map((mount) =>
      mount.destination === '/sys'
        ? { ...mount, options: mount.options.map((option) => (option === 'bind' ? 'rbind' : option)) }
        : mount,
    );
  return { ...config, mounts: ownMounts, process: ownProcess, linux: ownLinux };
}

/**
 * Returns a function that builds the command line for an interactive exec in a rootless container.
 * `directory` is the container's directory.
 */
export async function rootlessExec(directory: string): Promise<PrepareExec> {
  const runc = { name: 'runc', root: join(directory, 'runc'), wrapper: await nsenterPrefix(directory) };
  return (cid, params) => runtimeExec({ cid, bundle: join(dirname(directory), cid) }, params, runc);
}

/**
 * Returns the host command line with which the agent runs a command in the container. runc writes the
 * command's PID to `pidFile`.
 */
export async function rootlessCommand(
  directory: string,
  command: readonly string[],
  pidFile: string,
): Promise<string[]> {
  const runc = ['runc', '--root', join(directory, 'runc'), '--log', '/dev/null'];
  const exec = ['exec', '--pid-file', pidFile, basename(directory), ...command];
  return [...(await nsenterPrefix(directory)), ...runc, ...exec];
}

/**
 * Cleans up after `runc run` was killed. A killed runc leaves its state directory behind. If the user is
 * allowed to create cgroups, it also leaves the container's cgroups.
 */
export async function cleanUpRootless(directory: string): Promise<void> {
  const [root, cid] = [join(directory, 'runc'), basename(directory)];
  if (existsSync(join(root, cid))) await tryCommand('runc', ['--root', root, 'delete', '--force', cid]);
}

async function nsenterPrefix(directory: string): Promise<string[]> {
  const pid = (await readFile(join(directory, 'namespace'), 'utf8')).trim();
  return ['nsenter', '--preserve-credentials', '--user', '--mount', `--target=${pid}`];
}

/** Reads a PID file written by runc. Returns 0 if the process has not started yet. */
export async function pidIn(file: string): Promise<number> {
  return Number(await readFile(file, 'utf8').catch(() => 0));
}

/**
 * Tests whether the current user can run rootless containers. Returns the reason if not, and otherwise
 * undefined.
 */
export async function rootlessProblem(directory: string): Promise<string | undefined> {
  if (process.platform !== 'linux')
    return `containers require Linux, but this machine runs ${process.platform}`;
  for (const tool of ['runc', 'umoci', 'skopeo']) {
    const { exitCode } = await tryCommand(tool, ['--version']);
    if (exitCode !== 0) return `not installed: ${tool}`;
  }
  const tries =
    'mount -t tmpfs t "$0" && cd "$0" && mkdir l u w m && mount -t overlay o -o lowerdir=l,upperdir=u,workdir=w m';
  const place = join(directory, `preflight-${randomUUID()}`);
  await mkdir(place, { recursive: true });
  const { exitCode, stderr } = await tryCommand('unshare', [...ownNamespaces, 'sh', '-c', tries, place]);
  await rm(place, { recursive: true, force: true });
  if (exitCode === 0) return undefined;
  return [`user namespaces cannot be used: ${stderr.trim()}`, ...namespaceRestrictions()].join('; ');
}

function refused(why: string): ContainerStartFailure {
  return {
    reason: 'ContainerCannotRun',
    message: `cannot start the container on this node, which runs rootless containers: ${why}`,
  };
}
