/** Selects the constants of resources.ts by the traits of their kinds. */
import type { KubeObject } from '../meta/object-meta.ts';
import { type KindReference, kindsWith, traitsOf } from './names.ts';
import { BatchJob, builtinResources, Job, type Resource, Workflow } from './resources.ts';
import { ownsJob, type Traits } from './traits.ts';

/** Returns the stored kinds whose traits pass `test`, in the order of names.ts. */
export function resourcesWith(test: (traits: Traits) => unknown): Resource<KubeObject>[] {
  return kindsWith(test).flatMap(({ group, version, kind }) =>
    builtinResources.filter((each) => each.kind === kind && each.group === group && each.version === version),
  );
}

/** The workloads that run their tasks through a Gantry Job of their own, such as Deployment. */
export const jobOwnerKinds: readonly Resource<KubeObject>[] = resourcesWith(ownsJob);

export const scheduleKinds: readonly Resource<KubeObject>[] = resourcesWith(({ schedule }) => schedule);

/** Returns the kind of the runs that a schedule starts, or undefined if the kind is not a schedule. */
export function runKindOf(kind: KindReference): Resource<KubeObject> | undefined {
  const { schedule } = traitsOf(kind);
  return schedule && { Job, BatchJob, Workflow }[schedule.starts];
}
