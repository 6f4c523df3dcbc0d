/**
 * All policies on the same loads: what the machines cost beside the least that they could, how long tasks wait, and what
 * the moves cost them. Pure, by seed.
 */

import type { Task } from '../../../api/kinds/resources.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { CellFork } from '../../cluster-autoscaler/cell-fork.ts';
import { PoolScaler } from '../../cluster-autoscaler/pool-scaler.ts';
import { nodeFacts } from '../../core/cell/node-facts.ts';
import { Profile } from '../../core/profile.ts';
import { quantile } from '../quantile.ts';
import type { SimTask } from '../trace.ts';
import type { Fate } from '../work.ts';
import { type ElasticOptions, type ElasticResult, simulateElastic } from './elastic-simulation.ts';
import { fits, leastMachineSeconds } from './foresight.ts';
import { knownEndsMachineSeconds } from './known-ends.ts';
import { ClusterAutoscalerPolicy, FenzoPolicy, KarpenterPolicy } from './peer-policies.ts';
import type { ScalingPolicy } from './scaling-policy.ts';

export interface PolicyRow {
  policy: string;
  machineHours: number;
  /** Beside the bound: 0.1 is a tenth more. */
  above: number;
  waitingSeconds: { p50: number; p95: number };
  /** Tasks that had to leave their machine: those of services go on elsewhere, those of batch work begin anew. */
  moved: number;
  ended: number;
  /** Of batch work that was ended, or whose machine died. */
  lostCpuHours: number;
  fetched: number;
}

export interface LoadStudy {
  load: string;
  tasks: number;
  /** Beside these: they ask for more than any machine has, and would wait under every policy. */
  leftOut: number;
  /** What no policy can do without. */
  leastMachineHours: number;
  /** What it takes who knows all ends and moves nothing; for one kind of machine only. */
  knownEndsMachineHours?: number;
  rows: PolicyRow[];
}

export interface StudyOptions
  extends Pick<ElasticOptions, 'pools' | 'arrivalSeconds' | 'lostArrivals' | 'lifeSeconds' | 'seed'> {
  load: string;
  /** Absent: until the last task has come. */
  untilSeconds?: number;
  /** Absent: the default one. */
  profile?: Profile;
}

type MakePolicy = (fork: CellFork, profile: Profile) => ScalingPolicy;

/** The code of the scheduler's process, for pools with this `idleAfter`. */
function gantry(idleAfterMs: number): MakePolicy {
  return (fork, profile) => {
    const scaler = new PoolScaler(fork, profile);
    return {
      look: ({ pools, ...look }) =>
        scaler.look({ ...look, pools: pools.map((pool) => ({ ...pool, idleAfterMs })) }).decisions,
    };
  };
}

const isService = ({ spec }: Task): boolean => spec.restartPolicy === 'Always';

const ownName = 'Gantry';
const policies: Readonly<Record<string, MakePolicy>> = {
  [`${ownName}, idleAfter 10m`]: gantry(600_000),
  [`${ownName}, idleAfter 1m`]: gantry(60_000),
  [`${ownName}, idleAfter 0s`]: gantry(0),
  Fenzo: (fork, profile) => new FenzoPolicy(fork, profile),
  'Cluster Autoscaler': (fork, profile) => new ClusterAutoscalerPolicy(fork, profile),
  Karpenter: (fork, profile) => new KarpenterPolicy(fork, profile),
  'Karpenter, batch work marked': (fork, profile) => new KarpenterPolicy(fork, profile, isService),
};

/** Throws ApiError BadRequest when no machine would hold any of the tasks. */
export function studyPolicies(all: readonly SimTask[], options: StudyOptions): LoadStudy {
  const { load, pools, profile = new Profile(), untilSeconds = all.at(-1)?.arrival ?? 0, ...rest } = options;
  const rooms = pools.map(({ node }) => nodeFacts(node).allocatable);
  const trace = all.filter(({ task }) => rooms.some((room) => fits(taskRequests(task.spec), room)));
  if (trace.length === 0)
    throw new ApiError('BadRequest', `${load}: no task fits on any of the machines; --nodes names others`);
  const least = leastMachineSeconds(trace, pools, untilSeconds);
  const ofOthers = trace.map(withoutBatchJob);
  const rows = Object.entries(policies).map(([name, policy]) => {
    const areUnmarked = !name.startsWith(ownName);
    const options = { ...rest, pools, profile, policy, areUnmarked, untilSeconds };
    const result = simulateElastic(areUnmarked ? ofOthers : trace, options);
    return rowOf(name, result, { least, untilSeconds });
  });
  const [only, ...others] = pools;
  const isOneKind = only !== undefined && others.length === 0;
  return {
    load,
    tasks: trace.length,
    leftOut: all.length - trace.length,
    leastMachineHours: least / 3600,
    rows,
    ...(isOneKind
      ? { knownEndsMachineHours: knownEndsMachineSeconds(trace, only, untilSeconds) / 3600 }
      : {}),
  };
}

/** Schedulers beside other autoscalers do not spread the tasks of a batch job. */
function withoutBatchJob({ task, ...one }: SimTask): SimTask {
  if (isService(task)) return { ...one, task };
  const { job: _job, ...spec } = task.spec;
  return { ...one, task: { ...task, spec } };
}

function rowOf(
  policy: string,
  { fates, machineSeconds, moves, deaths, fetched }: ElasticResult,
  { least, untilSeconds }: { least: number; untilSeconds: number },
): PolicyRow {
  const waits = fates.map((fate) => (firstPlacedAt(fate) ?? untilSeconds) - fate.arrival);
  waits.sort((left, right) => left - right);
  const ended = moves.filter(({ fate }) => !isService(fate.asked.task));
  const lost = [...ended, ...deaths.filter(({ fate }) => !isService(fate.asked.task))].map(
    ({ fate, seconds }) => ((taskRequests(fate.asked.task.spec)['cpu'] ?? 0) / 1000) * seconds,
  );
  return {
    policy,
    machineHours: machineSeconds / 3600,
    above: least > 0 ? machineSeconds / least - 1 : 0,
    waitingSeconds: { p50: quantile(waits, 0.5), p95: quantile(waits, 0.95) },
    moved: moves.length - ended.length,
    ended: ended.length,
    lostCpuHours: lost.reduce((sum, one) => sum + one, 0) / 3600,
    fetched,
  };
}

function firstPlacedAt({ displaced: [first], placedAt }: Fate): number | undefined {
  return first?.from ?? placedAt;
}
