/** Runs the simulated agents of a cluster in child processes, and adds up their reports. */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import type { Activity, Assignment, Report } from './agent-process.ts';
import { reach } from './progress.ts';

const nodesPerProcess = 2500;
/** Collecting the garbage of thousands of agents in one heap would take the cores from the control plane. */
const execArgv = [
  ...process.execArgv,
  '--max-old-space-size=6144',
  '--initial-old-space-size=4096',
  '--min-semi-space-size=32',
];

export class AgentFleet {
  readonly processes: ChildProcess[] = [];
  /** The number of watches and leases of all agents. */
  readonly #wanted: number;
  readonly #reports = new Map<ChildProcess, Report>();
  readonly #activities: Activity[] = [];

  /** The processes begin to issue their nodes' certificates at once. */
  constructor(all: Assignment) {
    this.#wanted = all.nodes.length * (all.watches + 1);
    const count = Math.ceil(all.nodes.length / nodesPerProcess);
    for (let index = 0; index < count; index++) {
      const child = fork(join(import.meta.dirname, 'agent-process.ts'), { execArgv });
      child.send({ ...all, nodes: all.nodes.filter((_, at) => at % count === index) });
      child.on('message', (report: Report) => {
        this.#reports.set(child, report);
        this.#activities.push(...report.activities);
      });
      this.processes.push(child);
    }
  }

  async connect(): Promise<void> {
    await reach(
      'agent processes that have their certificates',
      this.processes.length,
      () => this.#reports.size,
    );
    for (const child of this.processes) child.send('connect');
    await reach('watches and leases', this.#wanted, () => this.#sum('accepted'));
  }

  /** The number of watches and leases that the first API server has never had. */
  get elsewhere(): number {
    return this.#wanted - this.#sum('acceptedByFirst');
  }

  /** Returns the seconds until the first API server has accepted every watch and a renewal of every lease. */
  moveToFirstServer(): Promise<number> {
    return reach('watches and leases on the first server', this.#wanted, () => this.#sum('acceptedByFirst'));
  }

  /** Returns the seconds until every agent has received the EndpointSlice of this version, or a later one. */
  receiveSlice(version: number): Promise<number> {
    const versions = (): number[] =>
      [...this.#reports.values()].flatMap(({ sliceVersions }) => sliceVersions);
    return reach(
      'agents with the latest slice',
      versions().length,
      () => versions().filter((each) => each >= version).length,
    );
  }

  /** Returns what the agents did since the previous call. */
  takeActivities(): Activity[] {
    return this.#activities.splice(0);
  }

  stop(): void {
    for (const child of this.processes) child.kill('SIGKILL');
  }

  #sum(field: 'accepted' | 'acceptedByFirst'): number {
    return [...this.#reports.values()].reduce((sum, report) => sum + report[field], 0);
  }
}
