/**
 * Runs all autoscaling policies on the same workload and compares them. The measures are machine cost
 * (relative to the theoretical minimum), task waiting times, and work lost to evictions. Deterministic for a
 * given seed.
 */

import type { Task } from '../../../api/kinds/resources.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { sumBy } from '../../../lib/sum.ts';
import type { ClusterCopy } from '../../cluster-autoscaler/cluster-copy.ts';
import { PoolScaler } from '../../cluster-autoscaler/pool-scaler.ts';
import { Profile } from '../../core/profile.ts';
import { nodeFacts } from '../../core/snapshot/node-facts.ts';
import { quantile } from '../quantile.ts';
import type { SimTask } from '../trace.ts';
import type { TaskHistory } from '../trace-runner.ts';
import { type ElasticOptions, type ElasticResult, simulateElastic } from './elastic-simulation.ts';
import { knownEndsMachineSeconds } from './known-durations.ts';
import { fits, leastMachineSeconds } from './lower-bound.ts';
import { ClusterAutoscalerPolicy, FenzoPolicy, KarpenterPolicy } from './peer-policies.ts';
import type { ScalingPolicy } from './scaling-policy.ts';

export interface PolicyRow {
  policy: string;
  machineHours: number;
  /** How far the policy's cost exceeds the theoretical minimum, as a fraction: 0.1 means 10% more. */
  above: number;
  waitingSeconds: { mean: number; p50: number; p95: number };
  /**
   * The number of long-running tasks that were evicted by a scale-down and continued on another node. Evicted
   * batch tasks have to start over, and are counted separately in the field below.
   */
  moved: number;
  ended: number;
  /** The CPU-hours of batch work lost to evictions and machine failures. */
  lostCpuHours: number;
  fetched: number;
}

export interface LoadStudy {
  load: string;
  tasks: number;
  /** The number of tasks excluded because they fit no machine and would stay pending under every policy. */
  leftOut: number;
  /** A lower bound on the machine-hours that the workload needs. No scaling policy can use fewer. */
  leastMachineHours: number;
  /**
   * The machine-hours that the workload would use with an idealized scheduler. That scheduler knows every
   * task's duration in advance, and never moves a task. Set only if there is a single machine type.
   */
  knownEndsMachineHours?: number;
  rows: PolicyRow[];
}

export interface StudyOptions
  extends Pick<ElasticOptions, 'pools' | 'arrivalSeconds' | 'lostArrivals' | 'lifeSeconds' | 'seed'> {
  load: string;
  /**
   * The simulated time, in seconds, at which the simulation stops. Defaults to the time at which the last
   * task of the trace arrives.
   */
  untilSeconds?: number;
  /** The scheduling profile. If unset, the default profile is used. */
  profile?: Profile;
  /** The names of the policies to run. Defaults to all. */
  only?: readonly string[] | undefined;
}

type MakePolicy = (fork: ClusterCopy, profile: Profile) => ScalingPolicy;

/**
 * Creates a scaling policy that runs Gantry's real autoscaler. `idleAfterMs` is how long a machine must be
 * idle before the autoscaler removes it, and applies to all node pools.
 */
function gantry(idleAfterMs: number | 'Auto'): MakePolicy {
  return (fork, profile) => {
    const scaler = new PoolScaler(fork, profile);
    return {
      evaluate: ({ pools, ...input }) =>
        scaler.evaluate({ ...input, pools: pools.map((pool) => ({ ...pool, idleAfterMs })) }).decisions,
    };
  };
}

const isService = ({ spec }: Task): boolean => spec.restartPolicy === 'Always';

const ownName = 'Gantry';
const policies: Readonly<Record<string, MakePolicy>> = {
  [`${ownName}, idleAfter 10m`]: gantry(600_000),
  [`${ownName}, idleAfter 1m`]: gantry(60_000),
  [`${ownName}, idleAfter 0s`]: gantry(0),
  [`${ownName}, idleAfter Auto`]: gantry('Auto'),
  Fenzo: (fork, profile) => new FenzoPolicy(fork, profile),
  'Cluster Autoscaler': (fork, profile) => new ClusterAutoscalerPolicy(fork, profile),
  Karpenter: (fork, profile) => new KarpenterPolicy(fork, profile),
  'Karpenter, batch work marked': (fork, profile) => new KarpenterPolicy(fork, profile, isService),
};

/** Runs every policy on the trace. Throws ApiError BadRequest if no task fits on any machine. */
export function studyPolicies(all: readonly SimTask[], options: StudyOptions): LoadStudy {
  const { load, pools, profile = new Profile(), untilSeconds = all.at(-1)?.arrival ?? 0, ...rest } = options;
  const capacities = pools.map(({ node }) => nodeFacts(node).allocatable);
  const trace = all.filter(({ task }) =>
    capacities.some((allocatable) => fits(taskRequests(task.spec), allocatable)),
  );
  if (trace.length === 0)
    throw new ApiError(
      'BadRequest',
      `${load}: no task fits on any of the machines; use --nodes to specify other machine types`,
    );
  const least = leastMachineSeconds(trace, pools, untilSeconds);
  const ofOthers = trace.map(withoutBatchJob);
  const rows = Object.entries(policies)
    .filter(([name]) => rest.only?.includes(name) ?? true)
    .map(([name, policy]) => {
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

/**
 * Removes `spec.job` from a batch task, so that the simulated scheduler does not spread the job's tasks
 * across nodes. This models other cluster autoscalers, whose schedulers do not spread batch jobs. Service
 * tasks are returned unchanged.
 */
function withoutBatchJob({ task, ...one }: SimTask): SimTask {
  if (isService(task)) return { ...one, task };
  const { job: _job, ...spec } = task.spec;
  return { ...one, task: { ...task, spec } };
}

function rowOf(
  policy: string,
  { histories, machineSeconds, moves, interruptions, fetched }: ElasticResult,
  { least, untilSeconds }: { least: number; untilSeconds: number },
): PolicyRow {
  const waits = histories.map((history) => (firstPlacedAt(history) ?? untilSeconds) - history.arrival);
  waits.sort((left, right) => left - right);
  const ended = moves.filter(({ history }) => !isService(history.asked.task));
  const lost = [...ended, ...interruptions.filter(({ history }) => !isService(history.asked.task))].map(
    ({ history, seconds }) => ((taskRequests(history.asked.task.spec)['cpu'] ?? 0) / 1000) * seconds,
  );
  return {
    policy,
    machineHours: machineSeconds / 3600,
    above: least > 0 ? machineSeconds / least - 1 : 0,
    waitingSeconds: {
      mean: sumBy(waits, (wait) => wait) / waits.length,
      p50: quantile(waits, 0.5),
      p95: quantile(waits, 0.95),
    },
    moved: moves.length - ended.length,
    ended: ended.length,
    lostCpuHours: lost.reduce((sum, one) => sum + one, 0) / 3600,
    fetched,
  };
}

function firstPlacedAt({ displaced: [first], placedAt }: TaskHistory): number | undefined {
  return first?.from ?? placedAt;
}
