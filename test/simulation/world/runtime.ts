/** The model of a container runtime. Containers outlive the agent, but not a reboot. */
import type { Task } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import type { ContainerSpec, ContainerState, Runtime } from '../../../nodeagent/runtime/runtime.ts';
import { delayBetween, kernel, Process, self } from '../kernel/kernel.ts';
import { trace } from '../kernel/trace.ts';
import type { Machine } from './machine.ts';

/** Every image exists, except those with the tag `missing`. */
export const images = {
  async ensure({ image }: { image: string }) {
    if (image.endsWith(':missing'))
      return { state: 'waiting', reason: 'ErrImagePull', message: `cannot pull ${image}: manifest unknown` };
    const digest = `sha256:${sha256Hex(image)}`;
    return {
      state: 'ready',
      imageID: digest,
      image: { rootfs: '/image', digest, config: { Env: [`IMAGE=${image}`] } },
    };
  },
  forget() {},
} as unknown as ImagePuller;

/** Ends a program with exit code 1. The text becomes its last line of output and its termination message. */
export class ProgramFailure extends Error {}

export class Container extends Process {
  declare readonly host: Machine;
  readonly spec: ContainerSpec;
  /** The task, as the store held it when the container was created. */
  readonly task: Task;
  readonly key: string;
  readonly env: Record<string, string | undefined>;
  state: ContainerState = { status: 'created' };
  log = '';
  /** Whether the program does its job now. Its readiness probe reports this. */
  works = (): boolean => false;

  constructor(machine: Machine, spec: ContainerSpec) {
    const task = machine.world.tasks.get(spec.cgroupPath.split('/').at(-1)!)!;
    super(machine, `${keyOf(task)}/${task.spec.containers[0]?.name}`);
    this.spec = spec;
    this.task = task;
    this.key = keyOf(task);
    this.env = Object.fromEntries(spec.env.map((entry) => entry.split(/=(.*)/s)));
  }

  get isRunning(): boolean {
    return this.isAlive && this.state.status === 'running';
  }

  /** Returns where the mount at `destination` is on the machine's disk. */
  sourceOf(destination: string): string | undefined {
    return this.spec.mounts.find((mount) => mount.destination === destination)?.source;
  }

  exit(exitCode: number, message = ''): void {
    if (this.state.status === 'exited') return;
    trace.add(() => `container ${this.name} exits with ${exitCode} ${message}`);
    const file = this.sourceOf('/dev/termination-log');
    if (file && message) this.host.disk.writeFileSync(file, message);
    this.state = { status: 'exited', exitCode, oomKilled: false, finishedAtMs: Date.now() };
    this.kill();
  }
}

export class ModelRuntime implements Runtime {
  readonly name = 'oci';
  readonly logRotation = 'reopen';
  readonly #machine: Machine;
  readonly #containers = new Map<string, Container>();
  #onExit = (_cid: string): unknown => undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  async create(spec: ContainerSpec): Promise<undefined> {
    const container = new Container(this.#machine, spec);
    this.#containers.set(spec.cid, container);
    container.onExit.add(() => {
      container.exit(137);
      this.#onExit(spec.cid);
    });
    await delayBetween(20, 400);
  }

  async start(cid: string): ReturnType<Runtime['start']> {
    const container = this.#containers.get(cid)!;
    if (!container.isAlive) return { reason: 'ContainerCannotRun', message: 'the container was killed' };
    const { world } = this.#machine;
    const pid = world.containers.push(container) + 1000;
    container.state = { status: 'running', pid };
    trace.add(() => `container ${container.name} starts ${container.env['IMAGE'] ?? ''}`);
    for (const listener of world.onStart) listener(container);
    await delayBetween(5, 50);
    return { pid };
  }

  async signal(cid: string, signal: string): Promise<void> {
    const container = this.#stopping(cid);
    if (signal === 'KILL') container?.kill();
    // Most programs exit soon after SIGTERM, and a few need longer than their grace period.
    else container?.after(Math.ceil(kernel.random.next() ** 4 * 15_000), () => container.exit(143));
  }

  async delete(cid: string): Promise<void> {
    this.#stopping(cid)?.kill();
    this.#containers.delete(cid);
  }

  killGroup(path: string): void {
    for (const [cid, { spec }] of this.#containers) if (spec.cgroupPath === path) this.#stopping(cid)?.kill();
  }

  async run(cid: string): ReturnType<Runtime['run']> {
    const container = this.#containers.get(cid);
    return { exitCode: container?.isRunning && container.works() ? 0 : 1, output: '' };
  }

  async watchExits(listener: (cid: string) => void): Promise<void> {
    const agent = self();
    this.#onExit = (cid) => agent.after(5, () => listener(cid));
  }

  state = async (cid: string): Promise<ContainerState> =>
    this.#containers.get(cid)?.state ?? { status: 'absent' };
  list = async () => [...this.#containers.keys()];
  version = async () => 'runc://1.3.3';
  filesOf = (cid: string) => `/run/containers/${cid}`;
  update = async () => undefined;
  exec = () => Promise.reject(new Error('the simulation has no exec streams'));
  attach = this.exec;
  async reopenLog(): Promise<void> {}
  async close(): Promise<void> {}

  #stopping(cid: string): Container | undefined {
    const container = this.#containers.get(cid);
    if (container?.isRunning) for (const listener of this.#machine.world.onStop) listener(container);
    return container;
  }
}
