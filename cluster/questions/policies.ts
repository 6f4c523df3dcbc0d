/** `gantry sim --policies`: how Gantry's pools do beside other autoscalers' rules, on a trace or on made-up load. */
import type { Node } from '../../api/kinds/resources.ts';
import { networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import type { Output } from '../../cli/output/output.ts';
import { formatTable } from '../../cli/output/table.ts';
import { chooseProfile, type ProfileFlags } from '../../scheduler/profile-choice.ts';
import { loads } from '../../scheduler/sim/elastic/loads.ts';
import { poolsOf, usualPool } from '../../scheduler/sim/elastic/machine-kinds.ts';
import {
  type LoadStudy,
  type PolicyRow,
  type StudyOptions,
  studyPolicies,
} from '../../scheduler/sim/elastic/policy-study.ts';
import {
  lastHours,
  parseNodes,
  parseTrace,
  refuseUnknownAmounts,
  type SimTask,
} from '../../scheduler/sim/trace.ts';
import { readTextFile } from './text-file.ts';

export interface PolicyOptions extends ProfileFlags {
  /** Their kinds are the pools; absent: machines of 16 cores and 64 GiB, as many as it takes. */
  nodesFile?: string;
  /** Absent: made-up loads. */
  traceFile?: string;
  /** Of the made-up loads; of a trace its last ones, or all of it. */
  hours?: number;
  /** With a trace: some machines never arrive, and others die. Of made-up loads, one is always so. */
  fails?: boolean;
  cores: number;
  seed: number;
  json: boolean;
}

const arrivalSeconds = 90;
const failures = { lostArrivals: 0.1, lifeSeconds: 24 * 3600 };

export async function simPolicies(options: PolicyOptions, output: Output): Promise<number> {
  const { nodesFile, traceFile, seed } = options;
  const { profile } = await chooseProfile(options);
  const nodes = nodesFile === undefined ? undefined : parseNodes(await readTextFile(nodesFile), nodesFile);
  const trace = traceFile === undefined ? undefined : parseTrace(await readTextFile(traceFile), traceFile);
  if (nodes && trace) refuseUnknownAmounts(nodes, trace);
  const usual = [{ ...usualPool, name: 'machines', node: usualMachine(trace), cost: 1, max: 10_000 }];
  const pools = nodes ? poolsOf(nodes) : usual;
  const shared = { pools, profile, arrivalSeconds, seed };
  const all = trace ? [traced(trace, options)] : madeUp(options);
  const studies: LoadStudy[] = [];
  for (const [load, tasks, more] of all) {
    const study = studyPolicies(tasks, { ...shared, ...more, load });
    studies.push(study);
    if (!options.json) output.out(`${studies.length > 1 ? '\n' : ''}${textOf(study)}`);
  }
  if (options.json) output.out(`${JSON.stringify(studies, null, 4)}\n`);
  return 0;
}

type NamedLoad = readonly [name: string, trace: SimTask[], Partial<StudyOptions>];

const usualHours = 6;

/** One without times, whose tasks all come at once, goes on for the hours that are asked for. */
function traced(trace: readonly SimTask[], { traceFile = '', hours, fails }: PolicyOptions): NamedLoad {
  const [first = 0, last = 0] = [trace[0]?.arrival, trace.at(-1)?.arrival];
  const until = first === last ? { untilSeconds: last + (hours ?? usualHours) * 3600 } : {};
  const name = fails ? `${traceFile}, and machines fail` : traceFile;
  return [name, batched(lastHours(trace, hours)), { ...until, ...(fails ? failures : {}) }];
}

function madeUp({ hours = usualHours, cores, seed }: PolicyOptions): NamedLoad[] {
  const options = { hours, cores, seed };
  const own = Object.entries(loads).map(([name, load]): NamedLoad => [name, load(options), {}]);
  return [...own, ['mixed, and machines fail', loads.mixed(options), failures]];
}

/** Traces name no priority: their tasks are work that machines are fetched for. */
function batched(trace: readonly SimTask[]): SimTask[] {
  return trace.map(({ task, ...one }) => {
    const { priority = 100_000, restartPolicy = 'Never' } = task.spec;
    return { ...one, task: { ...task, spec: { ...task.spec, priority, restartPolicy } } };
  });
}

/** It has a disk and a link for traces that ask for them. */
function usualMachine(trace: readonly SimTask[] = []): Node {
  const asked = new Set(trace.flatMap(({ task }) => Object.keys(taskRequests(task.spec))));
  const more = Object.entries({ 'ephemeral-storage': '1Ti', [networkBandwidth]: '10G' });
  const allocatable = {
    cpu: '16',
    memory: '64Gi',
    pods: '110',
    ...Object.fromEntries(more.filter(([name]) => asked.has(name))),
  };
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Node',
    metadata: { name: 'machine' },
    spec: {},
    status: { allocatable, conditions: [{ type: 'Ready', status: 'True' }] },
  };
}

const heads = [
  'POLICY',
  'MACHINE HOURS',
  'ABOVE',
  'P50',
  'P95',
  'FETCHED',
  'MOVED',
  'ENDED',
  'CPU HOURS LOST',
];

function textOf({
  load,
  tasks,
  leftOut,
  leastMachineHours: least,
  knownEndsMachineHours: known,
  rows,
}: LoadStudy): string {
  const rest = ['', '', '', '', '', ''];
  const foreseen =
    known === undefined
      ? []
      : [['who knows all ends, and moves nothing', known.toFixed(1), percent(known / least - 1), ...rest]];
  const bound = ['no less is possible', least.toFixed(1), '', ...rest];
  const others = leftOut === 0 ? '' : `, without ${leftOut} that fit on none of the machines`;
  return `${load}: ${tasks} tasks${others}\n${formatTable([heads, ...rows.map(cellsOf), ...foreseen, bound])}`;
}

const percent = (part: number): string => `${(100 * part).toFixed(1)} %`;

function cellsOf(row: PolicyRow): string[] {
  const { policy, machineHours, above, waitingSeconds, fetched, moved, ended, lostCpuHours } = row;
  return [
    policy,
    machineHours.toFixed(1),
    percent(above),
    `${Math.round(waitingSeconds.p50)} s`,
    `${Math.round(waitingSeconds.p95)} s`,
    `${fetched}`,
    `${moved}`,
    `${ended}`,
    lostCpuHours.toFixed(1),
  ];
}
