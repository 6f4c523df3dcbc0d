/**
 * A machine of a world that has only its own network. It keeps the host's files and PIDs, so that a test can read its
 * state and signal its components. It also shares the host's cgroups, so no two test files may use the same node name
 * (test/structure/node-names.test.ts).
 */

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { localShellWord } from '../../../lib/platform.ts';
import { taskBridge } from '../../../nodeagent/network/service-table.ts';
import { builtCommand } from '../../e2e/built-command.ts';
import { type CommandResult, startTimeout } from '../../e2e/local-cluster.ts';
import { evidenceScript } from '../cluster-evidence.ts';
import { type Connection, lanSubnet } from './network.ts';

export class SeparateMachine {
  /** Additional environment variables for `gantry` commands. */
  variables: Record<string, string> = {};
  /** The command line of another build's `gantry`, to use in place of this checkout's. */
  command: string[] | undefined;
  readonly name: string;
  address: string;
  /** The machine's IPv6 address, on the same interface as `address`. */
  readonly ipv6Address: string;
  readonly directory: string;
  readonly #namespace: string;
  /** A command prefix that replaces the kernel's boot ID. */
  #withBootId: string[] = [];

  constructor(name: string, { address, ipv6Address, namespace }: Connection, scratch: string) {
    this.name = name;
    this.address = address;
    this.ipv6Address = ipv6Address!;
    this.directory = join(scratch, name);
    this.#namespace = namespace;
    mkdirSync(this.directory);
  }

  /**
   * Runs `gantry server`, `join` or `leave` with this machine's directories. Rejects with the output if it
   * fails.
   */
  run(command: string, ...args: string[]): Promise<CommandResult> {
    const directories = ['config', 'data', 'run'].flatMap((kind) => [
      `--${kind}-dir`,
      join(this.directory, kind),
    ]);
    const timeout = ['server', 'join'].includes(command) && !this.command ? startTimeout(args) : [];
    return this.gantry(command, ...args, ...timeout, ...directories);
  }

  async evidence(): Promise<string> {
    return (await this.tryShell(evidenceScript([this.directory]))).stdout;
  }

  /** Applies the object and waits until its tasks run. */
  async apply(object: object): Promise<void> {
    const file = join(this.directory, 'manifest.json');
    writeFileSync(file, JSON.stringify(object));
    await this.gantry('apply', '-f', file, '--wait', '--timeout', '180s');
  }

  async gantry(...args: string[]): Promise<CommandResult> {
    const { exitCode, stdout, stderr } = await this.tryGantry(...args);
    if (exitCode !== 0)
      throw new Error(`gantry ${args.join(' ')} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return { exitCode, stdout, stderr };
  }

  tryGantry(...args: string[]): Promise<CommandResult> {
    return this.#try(
      [...(this.command ?? builtCommand()), ...args],
      args[0] === 'upgrade' || args[0] === 'image' ? 900_000 : 240_000,
    );
  }

  /** Runs a line of shell that calls `gantry`, such as a command that `gantry why` suggests. */
  tryShell(line: string): Promise<CommandResult> {
    const gantry = (this.command ?? builtCommand()).map(localShellWord).join(' ');
    return this.#try(['sh', '-c', `gantry() { ${gantry} "$@" </dev/null; }; ${line}`], 120_000);
  }

  async #try(command: string[], timeoutMs: number): Promise<CommandResult> {
    const words = this.#inside(...this.#withBootId, ...command);
    const env = {
      HOME: this.directory,
      KUBECONFIG: join(this.directory, 'kubeconfig'),
      GANTRY_HOME: '',
      ...this.variables,
    };
    const {
      exitCode = 1,
      stdout,
      stderr,
      timedOut,
    } = await execa('nsenter', words, {
      reject: false,
      timeout: timeoutMs,
      env,
    });
    return { exitCode, stdout, stderr: timedOut ? `${stderr}\ntimed out after ${timeoutMs} ms` : stderr };
  }

  /** Runs kubectl with the kubeconfig that `gantry server` wrote on this machine, and returns its output. */
  async kubectl(...args: string[]): Promise<string> {
    const words = this.#inside('kubectl', ...args);
    const env = { HOME: this.directory, KUBECONFIG: join(this.directory, 'kubeconfig') };
    return (await execa('nsenter', words, { env })).stdout;
  }

  /** Requests the URL from this machine. Returns the response body, or undefined if the request fails. */
  async ask(url: string, ...curlFlags: string[]): Promise<string | undefined> {
    const words = this.#inside('curl', '-gsS', '--max-time', '2', url);
    const { exitCode, stdout } = await execa('nsenter', [...words, ...curlFlags], { reject: false });
    return exitCode === 0 ? stdout : undefined;
  }

  /** Starts any program in the machine's network namespace. */
  start(...words: string[]) {
    return execa('nsenter', this.#inside(...words));
  }

  /** The words before a command that run it in the machine's network namespace. */
  get enter(): string[] {
    return ['nsenter', ...this.#inside()];
  }

  /** Returns the nsenter arguments that run the command on this machine. */
  #inside(...words: string[]): string[] {
    return [`--net=/var/run/netns/${this.#namespace}`, ...words];
  }

  /** Disconnects the machine from the link, or reconnects it. */
  async plug(state: 'down' | 'up'): Promise<void> {
    await execa('ip', ['-n', this.#namespace, 'link', 'set', 'eth0', state]);
  }

  /** Replaces the machine's IPv4 address with the one that ends in `lastOctet`. */
  async changeAddress(lastOctet: number): Promise<void> {
    await execa('ip', ['-n', this.#namespace, 'addr', 'del', `${this.address}/24`, 'dev', 'eth0']);
    this.address = `${lanSubnet}.${lastOctet}`;
    await execa('ip', ['-n', this.#namespace, 'addr', 'add', `${this.address}/24`, 'dev', 'eth0']);
  }

  /** Kills the supervisor and all components at once, as a power loss would. */
  async kill(): Promise<void> {
    const { parts, supervisor } = this.#record;
    for (const { pid } of [supervisor, ...Object.values(parts)]) process.kill(pid, 'SIGKILL');
  }

  /** Disconnects the machine without notice, and kills everything on it, including its containers. */
  async cutPower(): Promise<void> {
    await this.plug('down');
    await this.signalAll('KILL');
  }

  /** Sends a signal to every process on the machine, including those in containers. */
  async signalAll(signal: 'KILL' | 'STOP' | 'CONT'): Promise<void> {
    const { stdout } = await execa('ip', ['netns', 'pids', this.#namespace]);
    const inContainers = readdirSync('/proc').filter((pid) =>
      readIfThere(`/proc/${pid}/cgroup`).includes(`/gantry/${this.name}/`),
    );
    await execa('kill', [`-${signal}`, ...stdout.split('\n').filter(Boolean), ...inContainers], {
      reject: false,
    });
  }

  /** Cuts the power and reconnects the machine. Components that start afterwards see a new boot ID. */
  async powerCycle(): Promise<void> {
    await this.cutPower();
    await this.#removeTaskLinks();
    this.useNewBootId();
    await this.plug('up');
  }

  /**
   * The network namespace of a killed task lives on while its sockets retransmit. Unlike after a real reboot, it would
   * answer ARP requests for an address that a new task has received.
   */
  async #removeTaskLinks(): Promise<void> {
    const inside = (...args: string[]) =>
      execa('ip', ['-n', this.#namespace, 'link', ...args], { reject: false });
    const { stdout } = await inside('show', 'master', taskBridge);
    for (const [link] of stdout.matchAll(/\bveth\w+/g)) await inside('delete', link);
  }

  /** Components that start afterwards have their own mounts, and by default a boot ID that no other machine has. */
  useNewBootId(bootId: string = randomUUID()): void {
    writeFileSync(join(this.directory, 'boot-id'), `${bootId}\n`);
    // A container in a user namespace may mount /proc only if an unmodified mount of it exists.
    const script = `mkdir -p "$0/proc"; mount -t proc proc "$0/proc"
mount --bind "$0/boot-id" /proc/sys/kernel/random/boot_id; exec "$@"`;
    this.#withBootId = ['unshare', '--mount', 'sh', '-ec', script, this.directory];
  }

  /** Kills the machine and deletes its disk. */
  async lose(): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true });
  }

  /** Ends every process of the machine, and removes its containers, mounts and cgroups. */
  async remove(): Promise<void> {
    const leave = (): Promise<CommandResult> => this.run('leave', '--force', '--timeout', '1s');
    try {
      await leave();
    } catch {
      // A server's leave can fail in a damaged etcd. One that reaches no API server leaves etcd alone.
      await this.cutPower();
      await leave();
    } finally {
      await this.signalAll('KILL');
    }
  }

  /** The PIDs of the running components, by name. */
  get parts(): Record<string, number> {
    const { parts } = this.#record;
    return Object.fromEntries(Object.entries(parts).map(([name, { pid }]) => [name, pid]));
  }

  /** The PID of the supervisor. */
  get supervisor(): number {
    return this.#record.supervisor.pid;
  }

  get #record(): { parts: Record<string, { pid: number }>; supervisor: { pid: number } } {
    return JSON.parse(readFileSync(join(this.directory, 'run/parts.json'), 'utf8'));
  }

  /**
   * Returns the processes that refer to the machine's directory, and the Gantry directories that still exist.
   */
  traces(): string[] {
    const lines = readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map((pid) => readIfThere(`/proc/${pid}/cmdline`).replaceAll('\0', ' '));
    const directories = ['config', 'data', 'run'].map((kind) => join(this.directory, kind));
    return [
      ...lines.filter((line) => line.includes(`${this.directory}/`)),
      ...directories.filter(existsSync),
    ];
  }
}

function readIfThere(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
