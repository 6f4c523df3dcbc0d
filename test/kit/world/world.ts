/**
 * An imitation internet for tests and benchmarks: a router, public servers, and machines as people rent or own them.
 * It has no link to the real network. Needs root.
 */
import { chmod, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { releaseTree } from '../../e2e/built-command.ts';
import { trackCluster, untrackCluster } from '../cluster-evidence.ts';
import { type Prerequisite, program, root } from '../prerequisites.ts';
import { worldAuthority } from './cache.ts';
import { Guest, type GuestOptions } from './guest.ts';
import { Machine, type MachineOptions } from './machine.ts';
import { type ConnectionKind, WorldNetwork } from './network.ts';
import { SeparateMachine } from './separate-machine.ts';
import { Servers } from './servers.ts';

export const worldPrerequisites: Prerequisite[] = [
  root,
  ...['nginx', 'dnsmasq', 'tinyproxy', 'docker-registry'].map(program),
];

export class World {
  readonly network = new WorldNetwork();
  /** Holds the machines' files, and is removed with the world. */
  readonly directory: string;
  readonly #machines: Machine[] = [];
  readonly #guests: Guest[] = [];
  readonly #separateMachines: SeparateMachine[] = [];
  #servers: Servers | undefined;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async create(): Promise<World> {
    const directory = await mkdtemp(join(tmpdir(), 'gantry-m-'));
    // A container with a user namespace must be able to reach its root under a machine's run directory.
    await chmod(directory, 0o711);
    return new World(directory);
  }

  async startServers(): Promise<void> {
    this.#servers = new Servers(await this.#boot('servers', 'servers'));
    await this.#servers.start();
  }

  get servers(): Servers {
    if (!this.#servers) throw new Error('this world has no servers; call startServers() first');
    return this.#servers;
  }

  /** Pushes images, such as `nginx:1.27` or `registry.test/private/busybox:1`. */
  async publish(...names: string[]): Promise<void> {
    for (const name of names) await this.servers.publish(name);
  }

  /** Boots a machine that has `gantry` and the tests' tools on its PATH. With `fromCheckout`, it has no engines. */
  async add(
    name: string,
    kind: ConnectionKind,
    { fromCheckout = false, system }: { fromCheckout?: boolean; system?: string } = {},
  ): Promise<Machine> {
    const machine = await this.#boot(name, kind, system);
    await machine.installGantry(fromCheckout ? undefined : releaseTree());
    trackCluster(machine);
    return machine;
  }

  /** Boots a machine with its own kernel, and one interface. */
  async addGuest(
    name: string,
    kind: Exclude<ConnectionKind, 'dual' | 'lan'>,
    options?: GuestOptions,
  ): Promise<Guest> {
    const guest = await Guest.boot(name, { ...(await this.#optionsOf(name, kind)), ...options });
    this.#guests.push(guest);
    trackCluster(guest);
    return guest;
  }

  /** Adds a `lan` machine that shares the host's files and PIDs. */
  async addSeparate(name: string): Promise<SeparateMachine> {
    const machine = new SeparateMachine(name, await this.network.connect(name, 'lan'), this.directory);
    this.#separateMachines.push(machine);
    trackCluster(machine);
    return machine;
  }

  machine(name: string): Machine {
    const machine = this.#machines.find((one) => one.name === name);
    if (!machine) throw new Error(`this world has no machine ${name}`);
    return machine;
  }

  /** Powers a machine off for good, and deletes its disk. */
  async discard(machine: Machine): Promise<void> {
    await untrackCluster(machine);
    this.#machines.splice(this.#machines.indexOf(machine), 1);
    await machine.powerOff();
    await execa`rm -rf --one-file-system ${machine.disk}`;
  }

  /** Deletes everything, whatever state the machines are in. */
  async remove(): Promise<void> {
    await Promise.all([...this.#separateMachines, ...this.#machines, ...this.#guests].map(untrackCluster));
    const failures: unknown[] = [];
    for (const machine of this.#separateMachines.splice(0).reverse())
      await machine.remove().catch((error: unknown) => failures.push(error));
    await Promise.all(
      [...this.#machines.splice(0), ...this.#guests.splice(0)].map((machine) => machine.powerOff()),
    );
    this.#servers?.stop();
    await this.network.remove();
    await execa`rm -rf --one-file-system ${this.directory}`;
    if (failures.length > 0) throw failures[0];
  }

  async #optionsOf(name: string, kind: ConnectionKind | 'servers'): Promise<MachineOptions> {
    const connection = await this.network.connect(name, kind);
    return { connection, caPem: (await worldAuthority()).certPem, disk: join(this.directory, name) };
  }

  async #boot(name: string, kind: ConnectionKind | 'servers', system?: string): Promise<Machine> {
    const machine = await Machine.boot(name, { ...(await this.#optionsOf(name, kind)), system });
    this.#machines.push(machine);
    return machine;
  }
}

/** Creates a world that has only the named separate machines. */
export async function separateMachines<Name extends string>(
  ...names: readonly Name[]
): Promise<{ machines: Record<Name, SeparateMachine>; remove: () => Promise<void> }> {
  const world = await World.create();
  const machines = {} as Record<Name, SeparateMachine>;
  for (const name of names) machines[name] = await world.addSeparate(name);
  return { machines, remove: () => world.remove() };
}
