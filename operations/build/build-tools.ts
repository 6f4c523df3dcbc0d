/** Runs buildah on the user's machine, with the user's registry settings and Gantry's own layer cache. */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Client } from '../../client/client.ts';
import type { Dial } from '../../client/transport/node-request.ts';
import { policyFlags, withEngines } from '../../lib/engines.ts';
import { startInGroup } from '../../lib/process-group.ts';
import { crunProblem } from '../../nodeagent/runtime/oci/crun-problem.ts';
import { isNotFound, lowerNewSessions, withLowPriority } from './build-priority.ts';

export interface BuildTools {
  client: Client;
  /** The cluster's address and the user's credentials, which buildah needs to push. */
  config: ClusterConfig;
  /** The environment variables for buildah and for credential helpers. */
  env: Readonly<Record<string, string | undefined>>;
  /** Holds base images and cached layers. */
  cacheDirectory: string;
  /** Connects to node agents, if this machine has no route to them. */
  dial?: Dial | undefined;
  /** Where images are built. Defaults to `local`, which is this machine. */
  builder?: 'local' | 'cluster';
}

/** Returns tools that build in a task of the namespace, and so need no privileges or programs on this machine. */
export function clusterBuildTools({ client, config }: Pick<BuildTools, 'client' | 'config'>): BuildTools {
  return { client, config, env: {}, cacheDirectory: join(tmpdir(), 'gantry-build'), builder: 'cluster' };
}

/** Returns the variables that make a build use the programs in `engines`, such as those of a release archive. */
export function engineVariables(
  engines: string | undefined,
  env: BuildTools['env'],
  { isRoot }: { isRoot: boolean },
): Record<string, string> {
  // The system's buildah prefers crun where it is installed, although crun refuses some machines.
  if (engines === undefined)
    return crunProblem() ? { BUILDAH_RUNTIME: env['BUILDAH_RUNTIME'] ?? 'runc' } : {};
  return {
    PATH: withEngines(engines, env['PATH']),
    BUILDAH_RUNTIME: env['BUILDAH_RUNTIME'] ?? join(engines, 'bin/runc'),
    // conda installs netavark into lib/podman.
    CONTAINERS_HELPER_BINARY_DIR: join(
      engines,
      existsSync(join(engines, 'lib/podman')) ? 'lib/podman' : 'bin',
    ),
    // Without root, buildah runs a copy of itself in memory, which cannot find libraries relative to its path.
    ...(isRoot ? {} : { LD_LIBRARY_PATH: join(engines, 'lib') }),
  };
}

export interface ToolRequest extends BuildTools {
  namespace: string;
  signal: AbortSignal;
  /** Receives each line of progress, without the line break. The text is untrusted. */
  onOutput: (line: string) => void;
}

export interface ToolRun {
  args: readonly string[];
  /** Starts the error message, such as `cannot push shop:2`. */
  failure: string;
  env?: BuildTools['env'];
  onLine?: (line: string, stream: 'stdout' | 'stderr') => void;
}

export type Runner = Pick<ToolRequest, 'env' | 'cacheDirectory' | 'signal'>;

const commandsWithPolicy = ['build', 'commit', 'copy', 'from', 'pull', 'push'];

/** Returns the last line of standard output. Throws ApiError BadRequest with buildah's own error. */
export async function buildah(runner: Runner, run: ToolRun): Promise<string> {
  const path = (name: string): string => join(runner.cacheDirectory, name);
  await mkdir(path('tmp'), { recursive: true, mode: 0o700 });
  const store = ['--root', path('storage'), '--runroot', path('run')];
  const [command = '', ...rest] = run.args;
  const policy = commandsWithPolicy.includes(command)
    ? policyFlags('--signature-policy', runner.env['HOME'])
    : [];
  try {
    // buildah keeps the directories of `RUN --mount=type=cache` under TMPDIR.
    return await runTool('buildah', runner, {
      ...run,
      args: [...store, command, ...policy, ...rest],
      env: { TMPDIR: path('tmp'), ...run.env },
    });
  } finally {
    // An interrupted buildah leaves its store mounted. Run any other command, which unmounts an idle store on exit.
    if (runner.signal.aborted)
      await execa('buildah', [...store, 'containers'], { env: runner.env, reject: false });
  }
}

async function runTool(program: string, { env, signal }: Runner, run: ToolRun): Promise<string> {
  signal.throwIfAborted();
  const registries = env['CONTAINERS_REGISTRIES_CONF'];
  const [starter, ...words] = [...withLowPriority, program];
  // A credential helper of the user may ask for a passphrase.
  const { child } = startInGroup({ signal, mayPrompt: true }, (group) =>
    execa(starter, [...words, ...(registries ? ['--registries-conf', registries] : []), ...run.args], {
      ...group,
      env: { ...env, ...run.env },
      // execa's own handler would end this process at Ctrl-C, before the temporary files are deleted.
      cleanup: false,
      stdin: 'ignore',
      buffer: false,
      reject: false,
    }),
  );
  const lastLineOf = async (from: 'stdout' | 'stderr'): Promise<string> => {
    let [last, error] = ['', ''];
    for await (const line of child.iterable({ from })) {
      // Hide buildah's error lines, which contain dumps of Go values. The caller reports the error without them.
      if (!/^Error: building at STEP |&imagebuilder\.Step\{/.test(line)) run.onLine?.(line, from);
      if (line.trim() !== '') last = line;
      if (from === 'stderr' && line.startsWith('Error: ')) error = line;
    }
    return error || last;
  };
  const sessions = child.pid === undefined ? undefined : lowerNewSessions(child.pid);
  const [output, error, result] = await Promise.all([
    lastLineOf('stdout'),
    lastLineOf('stderr'),
    child,
  ]).finally(() => sessions?.stop());
  signal.throwIfAborted();
  if (!result.failed) return output;
  const cause = isNotFound(result.exitCode, error)
    ? `${program} is not installed; install the package ${program} where the build runs, such as with 'sudo apt-get install ${program}'`
    : errorText(error) || `${program} ended with ${result.signal ?? `exit code ${result.exitCode}`}`;
  throw new ApiError('BadRequest', `${run.failure}: ${cause}`);
}

/** Removes the log format, internal IDs and dumps of Go values from an error line. */
function errorText(line: string): string {
  const logged = /^time=.*? msg="(.*)"/.exec(line)?.[1]?.replaceAll('\\"', '"');
  return (logged ?? line)
    .replace(/^Error: (pushing image "\w+" to "[^"]+": )?/, '')
    .replace(/\?_state=[^"\s]+/, '')
    .replace(/ &imagebuilder\.Step\{.*/, '');
}

/** Runs `work` with a directory that only the user can read, and deletes the directory afterwards. */
export async function withPrivateDirectory<T>(
  work: (directory: string) => Promise<T>,
  parent: string = tmpdir(),
): Promise<T> {
  const directory = await mkdtemp(join(parent, 'gantry-build-'));
  try {
    return await work(directory);
  } finally {
    const remove = (): Promise<void> => rm(directory, { recursive: true, force: true });
    // The copy of a build context can have read-only directories, so make them writable if the removal fails.
    await remove().catch(() => execa('chmod', ['-R', 'u+rwX', directory], { reject: false }).then(remove));
  }
}

/** Deletes the base images, layers and cache mounts. Builds that are running on this machine fail. */
export async function clearBuildCache(runner: Runner): Promise<void> {
  const failure = 'cannot clear the build cache';
  await buildah(runner, { args: ['rm', '--all'], failure });
  await buildah(runner, { args: ['rmi', '--all', '--force'], failure });
  const mounts = join(runner.cacheDirectory, 'tmp');
  // Without root, a cache mount can have files of subordinate IDs, which only buildah's user namespace may delete.
  if (process.getuid?.() !== 0) await buildah(runner, { args: ['unshare', 'rm', '-rf', mounts], failure });
  await rm(mounts, { recursive: true, force: true });
}
