/**
 * A container made by an ordinary user: `runc run` in a user and mount namespace of its own, where that user is root and
 * may mount the image. All of it goes with its process. No control group limits it.
 *
 *   <directory>/  config.json, upper/, work/, root/, runc/, namespace (a pid in it), pid (of the first process)
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { tryCommand } from '../command.ts';
import { configJson, usualSecurity } from './oci/config-json.ts';
import type { Mount } from './oci/device-edits.ts';
import { type PrepareExec, runcExec } from './oci/exec-line.ts';
import { readHostFacts } from './oci/host-facts.ts';
import { chosenSeccomp } from './oci/seccomp-choice.ts';
import type { ContainerSpec, Refusal } from './runtime.ts';

/** Where the user is root, and nobody else is anybody. */
const ownNamespaces = ['--user', '--map-root-user', '--mount'];

/** Takes the image and its directory. An overlay of a user's own keeps its marks where he may write them. */
const script = `cd "$1" && mount -t overlay overlay -o "userxattr,lowerdir=$0,upperdir=upper,workdir=work" root &&
echo $$ > namespace && exec runc --root "$1/runc" --log /dev/null run --bundle . --pid-file pid "$2"`;

/** Writes down what the container is to be; gives the command that runs it to its end. */
export async function prepareRootless(
  spec: ContainerSpec,
  { directory, seccompDirectory }: { directory: string; seccompDirectory: string },
): Promise<Refusal | { command: string[] }> {
  const { root, security = usualSecurity } = spec;
  if (root.from !== 'image') throw new Error('only images have a root of their own');
  if (/[,:\\]/.test(root.rootfs + directory)) return refused('paths with commas or colons cannot be mounted');
  if (security.privileged) return refused('no container has more rights than the user who made it');
  for (const name of ['upper', 'work', 'root']) await mkdir(join(directory, name), { mode: 0o755 });
  const host = await readHostFacts();
  const seccomp = await chosenSeccomp(security, { host, directory: seccompDirectory });
  if (seccomp && 'reason' in seccomp) return seccomp;
  // There is one user, whatever the image calls him.
  const wanted = { ...spec, user: { uid: 0, gid: 0 }, security: { ...security, groups: [] } };
  const config = configJson(wanted, { host, rootPath: join(directory, 'root'), sysfs: '/sys', seccomp });
  const text = JSON.stringify(withoutRoot(config as Config));
  // It holds the environment, and with it perhaps secrets.
  await writeFile(join(directory, 'config.json'), text, { mode: 0o600 });
  const command = ['unshare', ...ownNamespaces, 'sh', '-c', script, root.rootfs, directory, spec.cid];
  return { command };
}

interface Config {
  mounts: Mount[];
  process: { rlimits?: unknown; oomScoreAdj?: unknown };
  linux: { resources?: unknown; cgroupsPath?: unknown };
}

/** Less what only root may set. The node's /sys comes with what is mounted below it: its parts may not be had alone. */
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

/** More commands in the container of that directory, for somebody who is there. */
export async function rootlessExec(directory: string): Promise<PrepareExec> {
  const enter = await wayInto(directory);
  return runcExec(dirname(directory), { name: 'runc', root: join(directory, 'runc'), enter });
}

/** The same for the agent: what to run on the node. The command's own pid will be in `pidFile`. */
export async function rootlessCommand(
  directory: string,
  command: readonly string[],
  pidFile: string,
): Promise<string[]> {
  const runc = ['runc', '--root', join(directory, 'runc'), '--log', '/dev/null'];
  const exec = ['exec', '--pid-file', pidFile, basename(directory), ...command];
  return [...(await wayInto(directory)), ...runc, ...exec];
}

/** A `runc run` that was killed leaves its state behind and, where the user may create them, cgroups named after the container. */
export async function cleanUpRootless(directory: string): Promise<void> {
  const [root, cid] = [join(directory, 'runc'), basename(directory)];
  if (existsSync(join(root, cid))) await tryCommand('runc', ['--root', root, 'delete', '--force', cid]);
}

async function wayInto(directory: string): Promise<string[]> {
  const pid = (await readFile(join(directory, 'namespace'), 'utf8')).trim();
  return ['nsenter', '--preserve-credentials', '--user', '--mount', `--target=${pid}`];
}

/** What runc wrote down, of a container's first process or of a command; 0 before that runs. */
export async function pidIn(file: string): Promise<number> {
  return Number(await readFile(file, 'utf8').catch(() => 0));
}

/** Why this user can run no images here, tried rather than guessed; undefined when he can. */
export async function rootlessProblem(directory: string): Promise<string | undefined> {
  if (process.platform !== 'linux') return `containers need Linux, this is ${process.platform}`;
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
  return exitCode === 0 ? undefined : `user namespaces cannot be used: ${stderr.trim()}`;
}

function refused(why: string): Refusal {
  return { reason: 'ContainerCannotRun', message: `this node runs containers without root: ${why}` };
}
