/** Everything that exists in one run: the cluster's machines and store, and the services outside the cluster. */
import { Lease, Task } from '../../../api/kinds/resources.ts';
import { kernel, self } from '../kernel/kernel.ts';
import { Machine } from './machine.ts';
import { Network } from './network.ts';
import { runProgramOf } from './programs.ts';
import type { Container } from './runtime.ts';
import { Server } from './server.ts';
import { StoreService } from './store.ts';

export const tenants = ['red', 'blue'];

export interface BackupSnapshot {
  time: string;
  tags: string[];
  rows: string;
}

export class World {
  /** The process that runs the scenario. No fault affects it. */
  readonly process = self();
  readonly network = new Network();
  readonly objects = new StoreService();
  readonly servers: Server[] = [];
  readonly machines: Machine[] = [];
  /** Every container that has ever started. */
  readonly containers: Container[] = [];
  /** The last version of every task that has ever existed, by UID. */
  readonly tasks = new Map<string, Task>();
  /** The restic repositories in the backup target, by `NAMESPACE.UID/CLAIM`. */
  readonly backups = new Map<string, BackupSnapshot[]>();
  /** The head of each Git branch, by `TENANT/BRANCH`. */
  readonly branches = new Map<string, { commit: string; manifests: string }>();
  /** Until when the outside services `backups`, `git` and `cloud` are down. */
  readonly outages = new Map<string, number>();
  /** The directories of the volumes that a fault has destroyed. */
  readonly lostPaths = new Set<string>();
  /** When the controllers last renewed their Lease. */
  leaderRenewedMs = Date.now();
  /** The node of the task that changed last. A fault there is likely to interrupt something. */
  busyNode = 'n1';

  readonly onStart: ((container: Container) => void)[] = [runProgramOf];
  /** Called when a node signals or kills a running container. */
  readonly onStop: ((container: Container) => void)[] = [];
  /** Called when a database has appended `row` to the rows that it `found` in its volume. */
  readonly onRow: ((container: Container, found: string, row: string) => void)[] = [];
  /** Called with the name of a controller whenever it reconciles. */
  readonly onReconcile: ((worker: string) => void)[] = [];

  constructor(size: { servers: number; nodes: number }) {
    this.objects.onChange(Task, ({ after }) => {
      if (after) this.tasks.set(after.metadata.uid!, after);
      this.busyNode = after?.spec.nodeName ?? this.busyNode;
    });
    this.objects.onChange(Lease, ({ after }) => {
      if (after?.metadata.name === 'gantry-controllers') this.leaderRenewedMs = Date.now();
    });
    for (let number = 1; number <= size.servers; number++) this.servers.push(new Server(`s${number}`, this));
    for (const server of this.servers) server.powerOn();
    for (let number = 1; number <= size.nodes; number++) this.addMachine(`n${number}`);
  }

  get hosts(): (Server | Machine)[] {
    return [...this.servers, ...this.machines];
  }

  get running(): Container[] {
    return this.containers.filter(({ isRunning }) => isRunning);
  }

  machine(name: string | undefined): Machine | undefined {
    return this.machines.findLast((machine) => machine.name === name);
  }

  addMachine(name: string, labels: Record<string, string> = {}): void {
    const machine = new Machine(name, this, labels);
    this.machines.push(machine);
    machine.powerOn();
  }

  /** Returns the stored task of a container, unless it has been removed. */
  taskOf({ key, task }: Container): Task | undefined {
    const stored = this.objects.get(Task, key);
    return stored?.metadata.uid === task.metadata.uid ? stored : undefined;
  }

  /** Returns whether the calling process can use an outside service. */
  reaches(service: string): boolean {
    return self().host.isReachable && (this.outages.get(service) ?? 0) <= kernel.nowMs;
  }
}
