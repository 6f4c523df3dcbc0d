/** Runs the scheduler's simulator on nodes and a trace from files, or on a checkpoint of the live cluster. */

import type { Node, Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import type { Client } from '../../client/client.ts';
import type { Profile } from '../../scheduler/core/profile.ts';
import { chooseProfile, type ProfileFlags } from '../../scheduler/profile-choice.ts';
import { type Compaction, compactCluster } from '../../scheduler/sim/compaction.ts';
import { quantile } from '../../scheduler/sim/quantile.ts';
import { type SimResult, type SimulationOptions, simulate } from '../../scheduler/sim/simulation.ts';
import { checkpointTask, rejectUnknownResources, type SimTask } from '../../scheduler/sim/trace.ts';
import type { TaskHistory } from '../../scheduler/sim/trace-runner.ts';
import { profileOfScheduler, readClusterSnapshot } from '../cluster-snapshot.ts';
import type { WarningHandler } from '../warnings.ts';
import { readNodesFile, readTraceFile } from './input-files.ts';

export interface SimOptions extends ProfileFlags {
  /** Connects to the cluster. Called only if `nodesFile` or `traceFile` is unset. */
  client: () => Promise<Client>;
  nodesFile?: string;
  traceFile?: string;
  /** Whether tasks terminate. If false, they run forever, which shows how many the cluster can hold. */
  ends: boolean;
  /**
   * The number of trials used to find the smallest number of nodes that fits the workload. Each trial removes
   * nodes in a different random order. 0 skips this measurement.
   */
  compactionTrials: number;
  onWarning: WarningHandler;
}

export interface Simulation {
  summary: SimSummary;
  samples: SimResult['samples'];
}

export interface SimSummary {
  nodes: number;
  tasks: number;
  placed: number;
  neverPlaced: number;
  /** The number of preemptions, and the CPU hours of work that they discarded. */
  preemptions: { count: number; lostCpuHours: number };
  utilisation: SimResult['utilisation'];
  fragmentation: { mean: number; last: number };
  waitingSeconds: { p50: number; p99: number; max: number };
  compaction?: Compaction;
  decisionHash: string;
}

const compactionSeed = 42;

export async function runSimulation(options: SimOptions): Promise<Simulation> {
  const { nodesFile, traceFile, onWarning } = options;
  const live = nodesFile && traceFile ? undefined : await readClusterSnapshot(await options.client());
  const nodes = nodesFile ? await readNodesFile(nodesFile, onWarning) : (live?.nodes ?? []);
  const trace = traceFile ? await readTraceFile(traceFile, onWarning) : checkpoint(live?.tasks ?? []);
  rejectUnknownResources(nodes, trace);
  const profile = live
    ? await profileOfScheduler(await options.client(), options, onWarning)
    : (await chooseProfile(options)).profile;
  const settings: SimulationOptions = traceFile ? { profile } : { ...live, profile };
  const result = simulate(nodes, options.ends ? trace : trace.map(withoutEnd), settings);
  const summary = summaryOf(nodes, result, { trials: options.compactionTrials, profile });
  return { summary, samples: result.samples };
}

/**
 * Converts the tasks of a live cluster into a simulation trace in which all tasks arrive at the same time. In
 * the simulation, running tasks stay on their nodes, and pending tasks are scheduled.
 */
function checkpoint(tasks: readonly Task[]): SimTask[] {
  const arrival = tasks.reduce((last, task) => Math.max(last, checkpointTask(task).arrival), 0);
  return tasks.map((task) => ({ task, arrival }));
}

function withoutEnd({ task, arrival }: SimTask): SimTask {
  return { task, arrival };
}

function summaryOf(
  nodes: readonly Node[],
  result: SimResult,
  { trials, profile }: { trials: number; profile: Profile },
): SimSummary {
  const { histories, samples, utilisation, decisionHash } = result;
  const placed = histories.filter(({ placedAt }) => placedAt !== undefined);
  const waits = placed.map(({ placedAt = 0, arrival }) => placedAt - arrival);
  waits.sort((left, right) => left - right);
  const fragmentation = samples.map((sample) => sample.fragmentation);
  return {
    nodes: nodes.length,
    tasks: histories.length,
    placed: placed.length,
    neverPlaced: histories.length - placed.length,
    preemptions: preemptionsOf(histories),
    utilisation,
    fragmentation: {
      mean: fragmentation.reduce((sum, value) => sum + value, 0) / fragmentation.length,
      last: fragmentation.at(-1) ?? 0,
    },
    waitingSeconds: { p50: quantile(waits, 0.5), p99: quantile(waits, 0.99), max: waits.at(-1) ?? 0 },
    ...(trials > 0
      ? {
          compaction: compactCluster(nodes, runningAt(histories, result.peakAt), {
            trials,
            profile,
            seed: compactionSeed,
          }),
        }
      : {}),
    decisionHash,
  };
}

function preemptionsOf(fates: readonly TaskHistory[]): SimSummary['preemptions'] {
  let [count, lostCpuHours] = [0, 0];
  for (const { displaced, asked } of fates) {
    count += displaced.length;
    const cpus = (taskRequests(asked.task.spec)['cpu'] ?? 0) / 1000;
    for (const { from, until } of displaced) lostCpuHours += (cpus * (until - from)) / 3600;
  }
  return { count, lostCpuHours };
}

function runningAt(fates: readonly TaskHistory[], at: number): Task[] {
  return fates
    .filter(({ placedAt = Number.POSITIVE_INFINITY, endedAt = Number.POSITIVE_INFINITY, displaced }) =>
      [...displaced, { from: placedAt, until: endedAt }].some(({ from, until }) => from <= at && at < until),
    )
    .map(({ asked }) => asked.task);
}
