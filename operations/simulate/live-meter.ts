/**
 * Measures a live trace replay from watch events: how long tasks wait for a node, and how the number of nodes
 * changes.
 */

import type { Node, Task } from '../../api/kinds/resources.ts';
import type { Change } from '../../client/informer.ts';
import type { Clock } from '../../lib/clock.ts';
import { quantile } from '../../scheduler/sim/quantile.ts';

export interface LiveSummary {
  tasks: number;
  placed: number;
  /** The number of tasks that terminated early, because they were preempted or lost their node. */
  endedEarly: number;
  /**
   * How long the scheduled tasks waited for a node. The values are in real seconds, not in the trace's
   * simulated time.
   */
  waitingSeconds: { p50: number; p95: number; max: number };
  nodes: { most: number; came: number; went: number };
  /** The total uptime of all nodes, in hours of the trace's simulated time rather than real time. */
  machineHours: number;
}

export class LiveMeter {
  readonly #clock: Clock;
  /** The monotonic submission time of each unscheduled task, by task name. */
  readonly #waiting = new Map<string, number>();
  readonly #waitsMs: number[] = [];
  readonly #endedEarly = new Set<string>();
  #tasks = 0;
  #nodes = { now: 0, most: 0, came: 0, went: 0 };
  #machineMs = 0;
  #countedMs = 0;
  /** The monotonic time at which a task was last submitted or scheduled. */
  changedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** Starts the measurement. Node additions and removals from before this call are not counted. */
  begin(): void {
    const { now } = this.#nodes;
    this.#nodes = { now, most: now, came: 0, went: 0 };
    this.#machineMs = 0;
    this.#countedMs = this.#clock.monotonicMs();
  }

  submitted(name: string): void {
    this.#tasks++;
    this.changedMs = this.#clock.monotonicMs();
    this.#waiting.set(name, this.changedMs);
  }

  taskChanged({ type, object: { metadata, spec, status } }: Change<Task>): void {
    const sinceMs = this.#waiting.get(metadata.name);
    if (spec.nodeName === undefined) return;
    if (sinceMs !== undefined) {
      this.#waiting.delete(metadata.name);
      this.changedMs = this.#clock.monotonicMs();
      this.#waitsMs.push(this.changedMs - sinceMs);
    }
    if (status.phase === 'Failed' || (type === 'deleted' && status.phase !== 'Succeeded'))
      this.#endedEarly.add(metadata.name);
  }

  nodeChanged({ type }: Change<Node>): void {
    if (type === 'updated') return;
    this.#count();
    const nodes = this.#nodes;
    nodes[type === 'added' ? 'came' : 'went']++;
    nodes.now += type === 'added' ? 1 : -1;
    nodes.most = Math.max(nodes.most, nodes.now);
  }

  /**
   * Returns the results of the simulation so far. `speed` is how much faster than real time the workload
   * trace is replayed.
   */
  summary(speed: number): LiveSummary {
    this.#count();
    const waits = this.#waitsMs.map((ms) => Math.round(ms / 10) / 100).sort((left, right) => left - right);
    const { now: _now, ...nodes } = this.#nodes;
    return {
      tasks: this.#tasks,
      placed: waits.length,
      endedEarly: this.#endedEarly.size,
      waitingSeconds: { p50: quantile(waits, 0.5), p95: quantile(waits, 0.95), max: quantile(waits, 1) },
      nodes,
      machineHours: (this.#machineMs * speed) / 3_600_000,
    };
  }

  #count(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#machineMs += (nowMs - this.#countedMs) * this.#nodes.now;
    this.#countedMs = nowMs;
  }
}
