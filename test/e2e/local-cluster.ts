/**
 * A local cluster for tests, created and removed by the real `gantry up` and `gantry down`, with its own home
 * directory and kubeconfig.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa, type Options, type Result } from 'execa';
import { type ClusterRecord, clusterHome } from '../../cluster/local/cluster-home.ts';
import type { ComponentsRecord } from '../../cluster/supervisor.ts';
import { shellQuoted } from '../../lib/shell-quote.ts';
import { evidenceScript, evidenceTimeoutMs, trackCluster, untrackCluster } from '../kit/cluster-evidence.ts';
import { isProbing } from '../kit/eventually.ts';
import { offlineUnlessIsolated } from '../kit/isolated-network.ts';
import { Lines } from '../kit/lines.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { builtCommand } from './built-command.ts';
import { commandInProcess } from './command-in-process.ts';

const root = resolve(import.meta.dirname, '../..');

const timeoutMs = 240_000;

/** The default of `gantry up`, `server` and `join` assumes that no other cluster takes the cores. */
export const startTimeout = (flags: readonly string[]): string[] =>
  flags.some((flag) => /^--(timeout|wait)/.test(flag)) ? [] : ['--timeout=180s'];

/**
 * To save CPU time, the most frequent commands run in the test process: those that change or wait for
 * objects, and reads that `eventually` repeats. All other calls start the built program, as users do.
 */
function runsInProcess([command = '']: readonly string[]): boolean {
  if (['apply', 'delete', 'wait'].includes(command)) return true;
  return isProbing() && ['get', 'describe', 'logs', 'exec', 'why', 'events', 'top'].includes(command);
}

export interface CommandResult {
  exitCode: number;
  stdout: string;
  stderr: string;
}

export class LocalCluster {
  readonly name: string;
  readonly directory: string;
  /** The cluster's machine-wide unique name. Clusters in other home directories may have the same `name`. */
  readonly machineName: string;
  readonly runDirectory: string;
  readonly #environment: Record<string, string>;
  readonly #scratch = scratchPath('gantry-e2e-');
  #hasScratch = false;
  readonly #alwaysStartsProgram: boolean;
  readonly #command: typeof builtCommand;

  /** Set `alwaysStartsProgram` if the test is about the built CLI itself; see `runsInProcess`. */
  constructor(name: string, { alwaysStartsProgram = false, command = builtCommand } = {}) {
    this.#command = command;
    this.#alwaysStartsProgram = alwaysStartsProgram;
    this.name = name;
    const gantryHome = join(this.#scratch, 'home');
    const home = clusterHome(name, { home: this.#scratch, gantryHome, isRoot: process.getuid?.() === 0 });
    this.directory = home.directory;
    this.machineName = home.machineName;
    this.runDirectory = home.runDirectory;
    this.#environment = {
      GANTRY_HOME: gantryHome,
      KUBECONFIG: join(this.#scratch, 'kubeconfig'),
      HOME: this.#scratch,
      KUBECACHEDIR: join(this.#scratch, 'kube-cache'),
    };
  }

  /** The first use creates the home directory, so a cluster of a skipped test leaves nothing behind. */
  get environment(): Record<string, string> {
    if (!this.#hasScratch) mkdirSync(this.#scratch, { mode: 0o700 });
    this.#hasScratch = true;
    trackCluster(this);
    return this.#environment;
  }

  /** Starts the cluster. Uses the driver in `GANTRY_DRIVER` unless the test specifies one. */
  up(...flags: string[]): Promise<CommandResult> {
    const driver = process.env['GANTRY_DRIVER'];
    return this.succeed(
      'up',
      '--name',
      this.name,
      ...(driver ? ['--driver', driver] : []),
      ...startTimeout(flags),
      ...flags,
    );
  }

  /** Runs the CLI, and rejects with its full output if it fails. */
  async succeed(...args: string[]): Promise<CommandResult> {
    const result = await this.gantry(args);
    if (result.exitCode !== 0)
      throw new Error(
        `gantry ${args.join(' ')} ended with ${result.exitCode}\n${result.stderr}\n${result.stdout}`,
      );
    return result;
  }

  /** Runs the CLI and returns the result regardless of the exit code. */
  async gantry(args: string[], options?: Options): Promise<CommandResult> {
    const { input, ...others } = options ?? { input: '' };
    const hasOnlyManifests =
      typeof input === 'string' && Object.keys(others).length === 0 && !(input && args[0] === 'exec');
    if (hasOnlyManifests && !this.#alwaysStartsProgram && runsInProcess(args))
      return commandInProcess(args, { env: this.environment, timeoutMs, input });
    const [command, ...rest] = this.#command(...args, ...(args[0] === 'up' ? offlineUnlessIsolated : []));
    const settings = { cwd: root, reject: false, timeout: timeoutMs, env: this.environment, ...options };
    return outcome(await execa(command, rest, settings));
  }

  /** Starts a long-running command and returns its output lines. */
  lines(...args: string[]): Lines {
    const [command, ...rest] = this.#command(...args);
    return this.#linesOf(command, rest);
  }

  kubectlLines(...args: string[]): Lines {
    return this.#linesOf(newestKubectl(), args);
  }

  #linesOf(command: string, args: string[]): Lines {
    return new Lines(execa(command, args, { cwd: root, reject: false, env: this.environment }));
  }

  async kubectl(...args: string[]): Promise<CommandResult> {
    return outcome(
      await execa(newestKubectl(), args, {
        cwd: root,
        reject: false,
        timeout: timeoutMs,
        env: this.environment,
      }),
    );
  }

  async json<T>(...args: string[]): Promise<T> {
    return JSON.parse((await this.succeed(...args, '-o', 'json')).stdout) as T;
  }

  get record(): ClusterRecord {
    return JSON.parse(readFileSync(join(this.directory, 'cluster.json'), 'utf8')) as ClusterRecord;
  }

  get parts(): ComponentsRecord {
    return JSON.parse(readFileSync(join(this.directory, 'parts.json'), 'utf8')) as ComponentsRecord;
  }

  /** Processes, mounts, namespaces, links and cgroups that carry this cluster's name. */
  traces(): string[] {
    return [...this.#processes(), ...this.#mounts(), ...this.#namespaces(), ...this.#cgroups()];
  }

  async evidence(): Promise<string> {
    const script = `gantry() { timeout 25 ${this.#command().map(shellQuoted).join(' ')} "$@"; }; ${evidenceScript([this.directory])}`;
    const options = { env: this.#environment, reject: false, timeout: evidenceTimeoutMs };
    return (await execa('sh', ['-c', script], options)).stdout;
  }

  async remove(): Promise<void> {
    await untrackCluster(this);
    try {
      if (existsSync(this.directory)) await this.succeed('down', '--delete-volumes', '--name', this.name);
    } finally {
      rmSync(this.#scratch, { recursive: true, force: true });
    }
  }

  #processes(): string[] {
    const found: string[] = [];
    for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
      const line = readIfThere(`/proc/${pid}/cmdline`).replaceAll('\0', ' ');
      if (line.includes(this.#scratch) || line.includes(`${this.runDirectory}/`))
        found.push(`process ${pid}: ${line}`);
    }
    return found;
  }

  #mounts(): string[] {
    return readFileSync('/proc/self/mounts', 'utf8')
      .split('\n')
      .filter((line) => line.includes(`${this.directory}/`) || line.includes(`${this.runDirectory}/`));
  }

  #namespaces(): string[] {
    return readdirOrEmpty('/var/run/netns')
      .filter((name) => name.startsWith(`gantry-${this.machineName}-`))
      .map((name) => `network namespace ${name}`);
  }

  #cgroups(): string[] {
    const hierarchies = [
      '/sys/fs/cgroup',
      ...readdirOrEmpty('/sys/fs/cgroup').map((name) => join('/sys/fs/cgroup', name)),
    ];
    return hierarchies
      .map((hierarchy) => join(hierarchy, 'gantry', this.machineName))
      .filter((path) => existsSync(path));
  }
}

function outcome(result: Result<Options>): CommandResult {
  return {
    exitCode: result.exitCode ?? 1,
    stdout: String(result.stdout ?? ''),
    stderr: String(result.stderr ?? ''),
  };
}

let kubectlPath: string | undefined;

/**
 * Returns the path of the newest `kubectl.1.NN` in the directory of `kubectl`, or of `kubectl` itself if
 * there is none.
 */
export function newestKubectl(): string {
  kubectlPath ??= findKubectl();
  return kubectlPath;
}

function findKubectl(): string {
  const plain = execFileSync('sh', ['-c', 'readlink -f "$(command -v kubectl)"'], {
    encoding: 'utf8',
  }).trim();
  const directory = resolve(plain, '..');
  const versioned = readdirOrEmpty(directory).filter((name) => /^kubectl\.1\.\d+$/.test(name));
  const newest = versioned
    .sort((left, right) => Number(left.split('.')[2]) - Number(right.split('.')[2]))
    .at(-1);
  return newest ? join(directory, newest) : plain;
}

function readIfThere(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

function readdirOrEmpty(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
