/**
 * `gantry sim`: nodes and a trace from files, or a checkpoint of the live cluster, through the simulator.
 * Reads, runs, prints; the pure part is `scheduler/sim`.
 */

import { basename } from 'node:path';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import type { Client } from '../../client/client.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { Profile } from '../../scheduler/core/profile.ts';
import { chooseProfile, type ProfileFlags } from '../../scheduler/profile-choice.ts';
import { samplesAsCsv, samplesAsSvg } from '../../scheduler/sim/chart.ts';
import { type Compaction, compactCell } from '../../scheduler/sim/compaction.ts';
import { quantile } from '../../scheduler/sim/quantile.ts';
import { type SimResult, type SimulationOptions, simulate } from '../../scheduler/sim/simulation.ts';
import {
  checkpointTask,
  parseNodes,
  parseTrace,
  refuseUnknownAmounts,
  type SimTask,
} from '../../scheduler/sim/trace.ts';
import type { Fate } from '../../scheduler/sim/work.ts';
import { profileOfScheduler, readLiveCell } from '../live-cell.ts';
import { readTextFile } from '../text-file.ts';

export interface SimOptions extends ProfileFlags {
  /** Connects to the cluster; called only when a file is missing. */
  client: () => Promise<Client>;
  nodesFile?: string;
  traceFile?: string;
  form: 'text' | 'json' | 'csv' | 'svg';
  /** False: no task ever ends, to see how many the cell takes. */
  ends: boolean;
  /** Orders in which nodes are taken away for cell compaction; 0: not measured. */
  compactionTrials: number;
}

interface Summary {
  nodes: number;
  tasks: number;
  placed: number;
  neverPlaced: number;
  /** How often a task was displaced, and the cpu hours of work it lost by that. */
  preemptions: { count: number; lostCpuHours: number };
  utilisation: SimResult['utilisation'];
  fragmentation: { mean: number; last: number };
  waitingSeconds: { p50: number; p99: number; max: number };
  compaction?: Compaction;
  decisionHash: string;
}

const compactionSeed = 42;

export async function sim(options: SimOptions, output: Output): Promise<number> {
  const { nodesFile, traceFile, form } = options;
  const live = nodesFile && traceFile ? undefined : await readLiveCell(await options.client());
  const nodes = nodesFile ? parseNodes(await readTextFile(nodesFile), nodesFile) : (live?.nodes ?? []);
  const trace = traceFile
    ? parseTrace(await readTextFile(traceFile), traceFile)
    : checkpoint(live?.tasks ?? []);
  refuseUnknownAmounts(nodes, trace);
  const profile = live
    ? await profileOfScheduler(await options.client(), options, output)
    : (await chooseProfile(options)).profile;
  const settings: SimulationOptions = traceFile ? { profile } : { ...live, profile };
  const result = simulate(nodes, options.ends ? trace : trace.map(withoutEnd), settings);
  if (form === 'csv') output.out(samplesAsCsv(result.samples));
  else if (form === 'svg') output.out(samplesAsSvg(result.samples, titleOf(options, result)));
  else {
    const summary = summaryOf(nodes, result, { trials: options.compactionTrials, profile });
    output.out(
      form === 'json'
        ? `${JSON.stringify({ ...summary, samples: result.samples }, null, 4)}\n`
        : summaryText(summary),
    );
  }
  return 0;
}

/** All at once: who runs stays where it is, who waits is decided on. */
function checkpoint(tasks: readonly Task[]): SimTask[] {
  const arrival = tasks.reduce((last, task) => Math.max(last, checkpointTask(task).arrival), 0);
  return tasks.map((task) => ({ task, arrival }));
}

function withoutEnd({ task, arrival }: SimTask): SimTask {
  return { task, arrival };
}

function titleOf(
  { nodesFile = 'live nodes', traceFile = 'live tasks' }: SimOptions,
  result: SimResult,
): string {
  return `${basename(traceFile)} on ${basename(nodesFile)} (decision hash ${result.decisionHash})`;
}

function summaryOf(
  nodes: readonly Node[],
  result: SimResult,
  { trials, profile }: { trials: number; profile: Profile },
): Summary {
  const { fates, samples, utilisation, decisionHash } = result;
  const placed = fates.filter(({ placedAt }) => placedAt !== undefined);
  const waits = placed.map(({ placedAt = 0, arrival }) => placedAt - arrival);
  waits.sort((left, right) => left - right);
  const fragmentation = samples.map((sample) => sample.fragmentation);
  return {
    nodes: nodes.length,
    tasks: fates.length,
    placed: placed.length,
    neverPlaced: fates.length - placed.length,
    preemptions: preemptionsOf(fates),
    utilisation,
    fragmentation: {
      mean: fragmentation.reduce((sum, value) => sum + value, 0) / fragmentation.length,
      last: fragmentation.at(-1) ?? 0,
    },
    waitingSeconds: { p50: quantile(waits, 0.5), p99: quantile(waits, 0.99), max: waits.at(-1) ?? 0 },
    ...(trials > 0
      ? {
          compaction: compactCell(nodes, runningAt(fates, result.peakAt), {
            trials,
            profile,
            seed: compactionSeed,
          }),
        }
      : {}),
    decisionHash,
  };
}

function preemptionsOf(fates: readonly Fate[]): Summary['preemptions'] {
  let [count, lostCpuHours] = [0, 0];
  for (const { displaced, asked } of fates) {
    count += displaced.length;
    const cpus = (taskRequests(asked.task.spec)['cpu'] ?? 0) / 1000;
    for (const { from, until } of displaced) lostCpuHours += (cpus * (until - from)) / 3600;
  }
  return { count, lostCpuHours };
}

function runningAt(fates: readonly Fate[], at: number): Task[] {
  return fates
    .filter(({ placedAt = Number.POSITIVE_INFINITY, endedAt = Number.POSITIVE_INFINITY, displaced }) =>
      [...displaced, { from: placedAt, until: endedAt }].some(({ from, until }) => from <= at && at < until),
    )
    .map(({ asked }) => asked.task);
}

function summaryText(summary: Summary): string {
  const { nodes, tasks, placed, neverPlaced, preemptions } = summary;
  const { utilisation, fragmentation, waitingSeconds, compaction } = summary;
  const used = Object.entries(utilisation).map(([resource, { mean, peak }]) => [
    `used ${resource}`,
    `${percent(mean)} in the mean, ${percent(peak)} at most`,
  ]);
  const { p50, p99, max } = waitingSeconds;
  const rows = [
    ['nodes', `${nodes}`],
    ['tasks', `${tasks}: ${placed} placed, ${neverPlaced} never`],
    ['preemptions', `${preemptions.count}, ${preemptions.lostCpuHours.toFixed(1)} cpu hours of work lost`],
    ...used,
    [
      'fragmentation',
      `${percent(fragmentation.mean)} of free cpu in the mean, ${percent(fragmentation.last)} at the end`,
    ],
    ['waiting', `p50 ${p50} s, p99 ${p99} s, longest ${max} s`],
    ...(compaction
      ? [['compaction', `${compaction.needed} of ${nodes} nodes would do for the tasks at the peak`]]
      : []),
    ['decision hash', summary.decisionHash],
  ];
  return formatTable(rows);
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
