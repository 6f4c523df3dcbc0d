/** Reads Gantry Jobs and the Kubernetes workload kinds in one form, for list rows and for a workload's page. */
import { desiredTaskCount } from '../../api/kinds/jobs/job-state.ts';
import { templateHolderOf, traitsOf } from '../../api/kinds/names.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';

export interface Progress {
  isBatch: boolean;
  desired: number;
  /** The number of ready tasks, or for batch work the number of completed ones. */
  done: number;
  /** The number of tasks of the current template. Unset for kinds without rollouts. */
  updated?: number;
}

function isGantryJob(object: AnyObject): object is AnyObject & Job {
  return object.kind === 'Job' && object.apiVersion.startsWith('gantry.dev/');
}

export function progressOf(workload: AnyObject): Progress {
  const { spec = {}, status = {} } = workload;
  const { type, rollout } = traitsOf(workload).workload ?? {};
  const count = (field: string): number => Number(status[field] ?? 0);
  if (type === 'PerNode')
    return {
      isBatch: false,
      desired: count('desiredNumberScheduled'),
      done: count('numberReady'),
      updated: count('updatedNumberScheduled'),
    };
  const desired = isGantryJob(workload)
    ? desiredTaskCount(workload)
    : Number(spec['replicas'] ?? spec['completions'] ?? 1);
  if (type === 'Batch' || (type === 'Job' && (spec['type'] ?? 'Batch') === 'Batch'))
    return { isBatch: true, desired, done: count('succeeded') };
  const updated = rollout ? { updated: count('updatedReplicas') } : {};
  return { isBatch: false, desired, done: count('readyReplicas'), ...updated };
}

export function workloadKindText(workload: AnyObject): string {
  if (isGantryJob(workload)) return `${workload.spec.type} job`;
  return workload.kind === 'Job' ? 'Job (batch/v1)' : workload.kind;
}

export type TemplateSpec = Pick<Task['spec'], 'containers' | 'initContainers' | 'resources' | 'volumes'>;

/** Returns the task template of a workload or cron job, and undefined for other objects. */
export function templateOf(object: AnyObject): TemplateSpec | undefined {
  // Custom workloads usually have their template in the same place as a Deployment.
  const holder = (templateHolderOf(object) ?? object.spec) as
    | { template?: { spec?: TemplateSpec } }
    | undefined;
  const template = holder?.template?.spec;
  return Array.isArray(template?.containers) ? template : undefined;
}

export function imagesOf(object: AnyObject): string[] {
  return templateOf(object)?.containers.flatMap((container) => container?.image ?? []) ?? [];
}

export function runningContainers({ status }: Task): string[] {
  if (status.phase !== 'Running') return [];
  return (status.containerStatuses ?? []).filter(({ state }) => state.running).map(({ name }) => name);
}
