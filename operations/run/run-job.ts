/** Builds the Job that `gantry run` creates. Pure functions. */

import { posix } from 'node:path';
import type { Distributed } from '../../api/kinds/jobs/distributed.ts';
import { formatRanges } from '../../api/kinds/jobs/index-ranges.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { DeepPartial, Draft } from '../../client/client.ts';

export interface ClaimMount {
  claimName: string;
  /** A relative path starts at the working directory. */
  path: string;
  readOnly: boolean;
}

export interface TaskArray {
  /** The index of each task to run, in ascending order. */
  indexes: readonly number[];
  parallelism?: number | undefined;
}

/** The members of a distributed job, each on a node of its own. */
export interface TaskGroup {
  nodes: number;
  processesPerNode?: number | undefined;
  /** Whether only the first member runs the command, and mpirun starts processes in the others. */
  usesMpi: boolean;
}

export interface RunRequest {
  /** The program and its arguments, which reach it unchanged. */
  command: readonly string[];
  /** By default, the program's name with a random suffix. */
  name?: string | undefined;
  /** The container image. If unset, the tasks run a program that is installed on their node. */
  image?: string | undefined;
  /** The quantities that each task gets, as both its requests and its limits. */
  resources: Readonly<Record<string, string>>;
  gpuModel?: string | undefined;
  gpuMemoryBytes?: number | undefined;
  env: ReadonlyMap<string, string>;
  claims: readonly ClaimMount[];
  queue?: string | undefined;
  array?: TaskArray | undefined;
  group?: TaskGroup | undefined;
  retries: number;
  /** The time limit of each task, counted from when the task starts on its node. */
  timeLimitSeconds?: number | undefined;
  ttlSeconds: number;
  /** Whether each task waits for standard input from one client that attaches to it. */
  takesInput?: boolean | undefined;
}

export interface RunSetting {
  namespace: string;
  /** The name of the Upload with the working directory's files. */
  upload: string | undefined;
  /** Whether the namespace has the Pod Security level `restricted`. */
  isRestricted: boolean;
}

export const workingDirectory = '/work';
export const containerName = 'main';
const nobody = 65_534;

export function runJob(request: RunRequest, setting: RunSetting): Draft<Job> {
  const { name, queue, claims, timeLimitSeconds, ttlSeconds } = request;
  const { namespace, upload } = setting;
  const volumes = [
    ...(upload === undefined ? [] : [{ name: 'work', upload: { name: upload } }]),
    ...[...new Set(claims.map(({ claimName }) => claimName))].map((claimName) => ({
      name: volumeNameOf(claims, claimName),
      persistentVolumeClaim: { claimName },
    })),
  ];
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: {
      namespace,
      ...(name === undefined ? { generateName: `${stemOf(request.command)}-` } : { name }),
    },
    spec: {
      type: 'Batch',
      ...taskCounts(request),
      ...(queue === undefined ? {} : { queue }),
      ttlSecondsAfterFinished: ttlSeconds,
      template: {
        spec: {
          // Keep the program from being process 1, which by default ignores the SIGTERM of a cancellation or timeout.
          shareProcessNamespace: true,
          ...(timeLimitSeconds === undefined ? {} : { activeDeadlineSeconds: timeLimitSeconds }),
          ...gpuPlacement(request),
          ...(volumes.length === 0 ? {} : { volumes }),
          containers: [containerOf(request, setting)],
        },
      },
    },
  };
}

function taskCounts({ array, group, retries }: RunRequest): DeepPartial<Job['spec']> {
  if (group) return { completions: group.nodes, distributed: distributedOf(group), backoffLimit: retries };
  if (!array) return { backoffLimit: retries };
  const { indexes, parallelism } = array;
  const completions = (indexes.at(-1) ?? 0) + 1;
  const gaps = new Set(Array.from({ length: completions }, (_, index) => index));
  for (const index of indexes) gaps.delete(index);
  return {
    completions,
    ...(gaps.size === 0 ? {} : { skipIndexes: formatRanges(gaps) }),
    ...(parallelism === undefined ? {} : { parallelism }),
    backoffLimitPerIndex: retries,
  };
}

function distributedOf({ processesPerNode, usesMpi }: TaskGroup): Distributed {
  return {
    onePerNode: true,
    ...(processesPerNode === undefined ? {} : { processesPerMember: processesPerNode }),
    ...(usesMpi ? { launcher: 'OpenMPI' } : {}),
  };
}

function containerOf(request: RunRequest, { upload, isRestricted }: RunSetting): DeepPartial<Container> {
  const { command, image, resources, claims } = request;
  const volumeMounts = [
    ...(upload === undefined ? [] : [{ name: 'work', mountPath: workingDirectory }]),
    ...claims.map(({ claimName, path, readOnly }) => ({
      name: volumeNameOf(claims, claimName),
      mountPath: posix.resolve(workingDirectory, path),
      ...(readOnly ? { readOnly } : {}),
    })),
  ];
  return {
    name: containerName,
    ...(image === undefined ? {} : { image }),
    command: command.map(escapeVariables),
    ...(upload === undefined ? {} : { workingDir: workingDirectory }),
    ...(request.takesInput ? { stdin: true, stdinOnce: true } : {}),
    env: variablesOf(request, isRestricted),
    resources: { requests: { ...resources }, limits: { ...resources } },
    ...(volumeMounts.length === 0 ? {} : { volumeMounts }),
    ...(isRestricted ? { securityContext: restrictedContext } : {}),
  };
}

const restrictedContext = {
  runAsNonRoot: true,
  runAsUser: nobody,
  runAsGroup: nobody,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
};

function variablesOf({ env, array }: RunRequest, isRestricted: boolean): { name: string; value: string }[] {
  // Python buffers its output unless it writes to a terminal.
  const variables = new Map([['PYTHONUNBUFFERED', '1']]);
  if (isRestricted) variables.set('HOME', '/tmp');
  if (array) variables.set('SLURM_ARRAY_TASK_ID', '$(GANTRY_TASK_INDEX)');
  for (const [name, value] of env) variables.set(name, escapeVariables(value));
  return [...variables].map(([name, value]) => ({ name, value }));
}

function gpuPlacement({
  gpuModel,
  gpuMemoryBytes,
}: RunRequest): DeepPartial<Job['spec']['template']['spec']> {
  const nodeSelector = gpuModel === undefined ? {} : { nodeSelector: { 'nvidia.com/gpu.product': gpuModel } };
  if (gpuMemoryBytes === undefined) return nodeSelector;
  const values = [String(Math.ceil(gpuMemoryBytes / 1024 ** 2) - 1)];
  const nodeSelectorTerms = [
    { matchExpressions: [{ key: 'nvidia.com/gpu.memory', operator: 'Gt' as const, values }] },
  ];
  return {
    ...nodeSelector,
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
  };
}

function volumeNameOf(claims: readonly ClaimMount[], claimName: string): string {
  return `claim-${claims.findIndex((claim) => claim.claimName === claimName)}`;
}

/** Names the job after its script: both `python train.py` and `./train.sh` give `train`. */
function stemOf(command: readonly string[]): string {
  const script =
    command.find((word) => /^[\w./-]+\.(py|sh|r|jl|js|ts|rb|pl)$/i.test(word)) ?? command[0] ?? '';
  const stem = posix
    .basename(script)
    .replace(/\.\w+$/, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-');
  return stem.slice(0, 30).replace(/^[^a-z]+|-$/g, '') || 'run';
}
