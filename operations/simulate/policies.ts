/**
 * Implements `gantry sim --policies`, which compares Gantry's node pool autoscaling with the policies of
 * other autoscalers, on a trace or a synthetic load.
 */
import type { Node } from '../../api/kinds/resources.ts';
import { networkBandwidth } from '../../api/kinds/tasks/bandwidth.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { chooseProfile, type ProfileFlags } from '../../scheduler/profile-choice.ts';
import { type Load, loads } from '../../scheduler/sim/elastic/loads.ts';
import { defaultPoolSettings, poolsOf } from '../../scheduler/sim/elastic/machine-kinds.ts';
import {
  type LoadStudy,
  type PolicyRow,
  type StudyOptions,
  studyPolicies,
} from '../../scheduler/sim/elastic/policy-study.ts';
import { rejectUnknownResources, type SimTask } from '../../scheduler/sim/trace.ts';
import { readNodesFile } from './input-files.ts';
import {
  chosenLoad,
  defaultHours,
  failures,
  type LoadChoice,
  type NamedLoad,
  syntheticLoad,
} from './select-load.ts';

/**
 * The options for comparing autoscaling policies in a simulation. The user may select a trace file or one of
 * the synthetic workloads. By default, the comparison runs every synthetic workload. It then repeats the
 * workload named `mixed`, with simulated machine failures.
 */
export interface PolicyOptions extends ProfileFlags, LoadChoice, Pick<StudyOptions, 'only'> {
  /**
   * The path of a file that lists the node types for the simulated node pools. If unset, there is one pool of
   * up to 10,000 machines, each with 16 cores and 64 GiB.
   */
  nodesFile?: string;
  /**
   * Whether to simulate machine failures: some machines never join the cluster, and others fail later.
   * Applies only if the user gave a trace file or chose one of the synthetic workloads.
   */
  fails?: boolean;
  /**
   * Called with the results for each workload as soon as they are ready, because the whole comparison can
   * take a long time.
   */
  onStudy?: (study: LoadStudy, index: number) => void;
}

export type { LoadStudy, PolicyRow };

const arrivalSeconds = 90;

export async function comparePolicies(options: PolicyOptions): Promise<LoadStudy[]> {
  const { nodesFile, traceFile, load, seed, hours, fails = false } = options;
  const { profile } = await chooseProfile(options);
  const nodes = nodesFile === undefined ? undefined : await readNodesFile(nodesFile, options.onWarning);
  const chosen = (traceFile ?? load) === undefined ? undefined : await chosenLoad(options);
  if (nodes && chosen) rejectUnknownResources(nodes, chosen.tasks);
  const usual = [
    { ...defaultPoolSettings, name: 'machines', node: defaultMachine(chosen?.tasks), cost: 1, max: 10_000 },
  ];
  const pools = nodes ? poolsOf(nodes) : usual;
  const shared = { pools, profile, arrivalSeconds, seed, only: options.only };
  const studies: LoadStudy[] = [];
  for (const one of chosen ? [{ ...chosen, fails }] : allSyntheticLoads(options)) {
    const named = one.fails
      ? { load: `${one.name}, with machine failures`, ...failures }
      : { load: one.name };
    const study = studyPolicies(batched(one.tasks), { ...shared, ...named, ...endOf(one.tasks, hours) });
    options.onStudy?.(study, studies.length);
    studies.push(study);
  }
  return studies;
}

/**
 * Returns the time at which to end the simulation of a workload trace. If all tasks in the trace arrive at
 * the same time, the simulation ends `hours` later. Other traces need no explicit end time.
 */
function endOf(trace: readonly SimTask[], hours = defaultHours): Pick<StudyOptions, 'untilSeconds'> {
  const [first = 0, last = 0] = [trace[0]?.arrival, trace.at(-1)?.arrival];
  return first === last ? { untilSeconds: last + hours * 3600 } : {};
}

function allSyntheticLoads(choice: LoadChoice): (NamedLoad & { fails: boolean })[] {
  const steady = (Object.keys(loads) as Load[]).map((name) => ({
    ...syntheticLoad(name, choice),
    fails: false,
  }));
  return [...steady, { ...syntheticLoad('mixed', choice), fails: true }];
}

/**
 * Gives the tasks of a workload trace the defaults of batch tasks: batch priority and restartPolicy Never.
 */
function batched(trace: readonly SimTask[]): SimTask[] {
  return trace.map(({ task, ...one }) => {
    const { priority = 100_000, restartPolicy = 'Never' } = task.spec;
    return { ...one, task: { ...task, spec: { ...task.spec, priority, restartPolicy } } };
  });
}

/**
 * Returns the simulation's default machine type. It offers ephemeral storage or network bandwidth only if a
 * task in the trace requests that resource.
 */
function defaultMachine(trace: readonly SimTask[] = []): Node {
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
