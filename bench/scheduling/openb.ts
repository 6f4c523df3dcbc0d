/**
 * Reproduces the table from "Beware of Fragmentation" (Weng et al., USENIX ATC'23): GPU allocation on the
 * openb traces for six placement policies, compared with the published values. Reads the traces from
 * GANTRY_DATA, or from ../shared/data next to the repository.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Random, seededRandom } from '../../lib/random.ts';
import { parseCsv } from '../../scheduler/sim/csv.ts';
import type { GpuNode, GpuShape } from '../../scheduler/sim/openb.ts';
import { GpuCluster } from '../kit/gpu-study/gpu-cluster.ts';
import { makePolicy, policyNames } from '../kit/gpu-study/gpu-policies.ts';
import { type GpuStudyResult, inflate, renamed, runGpuStudy, study } from '../kit/gpu-study/gpu-study.ts';
import { openbNodes, openbTasks } from '../kit/gpu-study/openb-lists.ts';
import { ProductionStudy } from '../kit/gpu-study/production-study.ts';
import type { Table } from '../kit/table.ts';

const lists = ['default', 'cpu050', 'gpushare40', 'gpuspec10', 'multigpu20'];
const seeds = [42, 43, 44, 45, 46, 47, 48, 49, 50, 51];
const directory = join(
  process.env['GANTRY_DATA'] ?? resolve(import.meta.dirname, '../../../shared/data'),
  'openb',
);

/** Runs the benchmark. `names` selects traces and policies; the default is all of them. */
export async function run(names: readonly string[] = []): Promise<Table | Table[]> {
  if (!existsSync(directory)) {
    return {
      title: `skipped: no traces at ${directory}; set GANTRY_DATA to the folder that has openb/`,
      columns: ['list'],
      rows: [],
    };
  }
  return asked(lists, names).map((list) => tableOf(list, names));
}

function asked(all: readonly string[], names: readonly string[]): readonly string[] {
  const named = all.filter((one) => names.includes(one));
  return named.length > 0 ? named : all;
}

function read(file: string): string {
  return readFileSync(join(directory, file), 'utf8');
}

interface Run {
  cell: readonly GpuNode[];
  arrivals: readonly GpuShape[];
  random: Random;
}

function tableOf(list: string, names: readonly string[]): Table {
  const nodes = openbNodes(read('openb_node_list_gpu_node.csv'), 'nodes');
  const workload = openbTasks(read(`openb_pod_list_${list}.csv`), list);
  const { capacity } = new GpuCluster(nodes);
  const policies = policyNames.map((name) => ({
    name: name as string,
    play: ({ cell, arrivals, random }: Run): GpuStudyResult =>
      runGpuStudy(cell, arrivals, makePolicy(name, workload, random)),
  }));
  const gantry = {
    name: 'Gantry',
    play: ({ cell, arrivals }: Run): GpuStudyResult => study(new ProductionStudy(cell), arrivals),
  };
  const all = [...policies, gantry];
  const shown = asked(
    all.map(({ name }) => name),
    names,
  );
  const rows = all.flatMap(({ name, play }) => {
    if (!shown.includes(name)) return [];
    const startMs = performance.now();
    const runs = seeds.map((seed) => {
      const random = seededRandom(seed);
      const arrivals = inflate(workload, { capacity, ratio: 1.3, random });
      return play({ cell: renamed(nodes, random), arrivals, random });
    });
    const seconds = (performance.now() - startMs) / 1000 / seeds.length;
    const cells = ['100', '130'].flatMap((arrived) => {
      const ours = mean(runs.map(({ allocation }) => allocation[Number(arrived)] ?? Number.NaN));
      const published = publishedMean(list, name === 'Gantry' ? 'FGD' : name, arrived);
      return [ours.toFixed(2), published.toFixed(2), signed(ours - published)];
    });
    return [[name, ...cells, seconds.toFixed(2), runs[0]?.decisionHash ?? '']];
  });
  return {
    title: `openb ${list}: % of GPU capacity allocated when submitted demand reaches 100 % and 130 % of capacity (mean of seeds 42 to 51)`,
    columns: [
      'policy',
      '@100',
      'published',
      'difference',
      '@130',
      'published',
      'difference',
      's/run',
      'decision hash, seed 42',
    ],
    rows,
    notes: [
      `${nodes.length} nodes, ${capacity / 1000} GPUs, ${workload.length} tasks before inflation`,
      "Gantry is the production scheduler with its default profile, compared with FGD's published values. It knows only",
      'the tasks that it has placed so far. Its profile was tuned on default and gpuspec10 (docs/design/0005-gpu-fragmentation.md).',
      'Ties go to the first node in a random order per seed, as in the published runs.',
    ],
  };
}

function publishedMean(list: string, policy: string, arrived: string): number {
  const known = { texts: ['workload', 'sc_policy'], numbers: [] };
  const table = parseCsv(read('published_gpu_allocation.csv'), { file: 'published', known });
  const ofPolicy = table.rows.filter(
    (row) =>
      table.text(row, 'workload') === `openb_pod_list_${list}` &&
      table.text(row, 'sc_policy')?.endsWith(`-${policy}`),
  );
  return mean(ofPolicy.map((row) => Number(table.text(row, arrived))));
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function signed(value: number): string {
  return `${value < 0 ? '' : '+'}${value.toFixed(2)}`;
}
