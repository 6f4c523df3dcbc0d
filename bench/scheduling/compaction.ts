/**
 * The cell compaction metric from the Borg paper (EuroSys'15) on the openb traces: how many GPU nodes each
 * policy needs for tasks that request 70 % of the cluster's GPUs. Reads the traces from GANTRY_DATA, or from
 * ../shared/data next to the repository.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { seededRandom } from '../../lib/random.ts';
import { compact, mayStayPending } from '../../scheduler/sim/compaction.ts';
import type { GpuNode, GpuShape } from '../../scheduler/sim/openb.ts';
import { GpuCluster } from '../kit/gpu-study/gpu-cluster.ts';
import { makePolicy } from '../kit/gpu-study/gpu-policies.ts';
import { type GpuScheduler, inflate, PolicyScheduler, study } from '../kit/gpu-study/gpu-study.ts';
import { openbNodes, openbTasks } from '../kit/gpu-study/openb-lists.ts';
import { ProductionStudy } from '../kit/gpu-study/production-study.ts';
import type { Table } from '../kit/table.ts';

const lists = ['default', 'cpu050', 'gpushare40', 'gpuspec10', 'multigpu20'];
const share = 0.7;
const trials = 5;
const seed = 42;
const directory = join(
  process.env['GANTRY_DATA'] ?? resolve(import.meta.dirname, '../../../shared/data'),
  'openb',
);

export async function run(): Promise<Table> {
  if (!existsSync(directory)) {
    return {
      title: `skipped: no traces at ${directory}; set GANTRY_DATA to the folder that has openb/`,
      columns: ['list'],
      rows: [],
    };
  }
  const nodes = openbNodes(read('openb_node_list_gpu_node.csv'), 'nodes');
  return {
    title: `Cluster compaction: nodes needed out of ${nodes.length} (90th percentile of ${trials} node removal orders)`,
    columns: ['list', ...Object.keys(schedulers)],
    rows: lists.map((list) => {
      const workload = openbTasks(read(`openb_pod_list_${list}.csv`), list);
      const tasks = tasksOfShare(nodes, workload);
      return [list, ...Object.values(schedulers).map((make) => nodesNeeded(nodes, tasks, make))];
    }),
    notes: [
      `Tasks are sampled from the trace until they request ${100 * share} % of all GPUs; ${100 * mayStayPending} % may stay pending.`,
      'Gantry is the production scheduler with its default profile. It knows only the tasks that it has placed so far.',
      'If all nodes are needed, too many tasks require a GPU model that has no capacity left.',
    ],
  };
}

function read(file: string): string {
  return readFileSync(join(directory, file), 'utf8');
}

function tasksOfShare(nodes: readonly GpuNode[], workload: readonly GpuShape[]): GpuShape[] {
  const { capacity } = new GpuCluster(nodes);
  let asked = 0;
  return inflate(workload, { capacity, ratio: 1.3, random: seededRandom(seed) }).filter(
    ({ gpus, gpuMilli }) => (asked += gpus * gpuMilli) <= share * capacity,
  );
}

type MakeScheduler = (nodes: readonly GpuNode[], tasks: readonly GpuShape[]) => GpuScheduler;

const schedulers: Readonly<Record<string, MakeScheduler>> = {
  BestFit: (nodes, tasks) => new PolicyScheduler(nodes, makePolicy('BestFit', tasks, seededRandom(seed))),
  FGD: (nodes, tasks) => new PolicyScheduler(nodes, makePolicy('FGD', tasks, seededRandom(seed))),
  Gantry: (nodes) => new ProductionStudy(nodes),
};

function nodesNeeded(nodes: readonly GpuNode[], tasks: readonly GpuShape[], make: MakeScheduler): number {
  const mayRefuse = mayStayPending * tasks.length;
  const holds = (some: readonly GpuNode[]): boolean =>
    study(make(some, tasks), tasks, mayRefuse).refused <= mayRefuse;
  return compact(nodes, holds, { trials, seed }).needed;
}
