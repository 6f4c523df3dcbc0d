/**
 * Reads and writes the job annotation that lists orphaned workloads. After `kubectl delete --cascade=orphan`,
 * a workload's pods keep running, but nothing replaces or updates them until a new workload adopts them.
 */
import { orphanedAnnotation } from './job-labels.ts';

interface Annotated {
  metadata: { annotations?: Record<string, string> };
}

/** Returns the names of the deleted workloads whose pods the job leaves alone. */
export function orphanedWorkloads({ metadata }: Annotated): string[] {
  return metadata.annotations?.[orphanedAnnotation]?.split(',') ?? [];
}

/** Returns a copy of the job in which the pods of the named workload are orphaned, or are managed again. */
export function withOrphaned<T extends Annotated>(job: T, name: string, isOrphaned: boolean): T {
  const before = orphanedWorkloads(job);
  if (before.includes(name) === isOrphaned) return job;
  const names = isOrphaned ? [...before, name] : before.filter((other) => other !== name);
  const { [orphanedAnnotation]: _before, ...others } = job.metadata.annotations ?? {};
  const annotations = names.length > 0 ? { ...others, [orphanedAnnotation]: names.join(',') } : others;
  return { ...job, metadata: { ...job.metadata, annotations } };
}
