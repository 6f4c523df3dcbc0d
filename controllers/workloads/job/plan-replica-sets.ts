/**
 * Plans the tasks of a job that runs the pods of ReplicaSets (`spec.update.replicaSets`). The Deployment
 * controller decides the size of each ReplicaSet, so this planner only keeps that many tasks of each template.
 *
 * Each ReplicaSet is planned as a service job of its own (plan-service.ts), and numbers its tasks from 0. Its
 * indexes can have gaps, because a scale-down removes the least healthy tasks instead of the highest indexes.
 */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { admittedTasks } from '../../../api/kinds/jobs/job-state.ts';
import type { JobReplicaSet } from '../../../api/kinds/jobs/job-update.ts';
import { orphanedWorkloads } from '../../../api/kinds/jobs/orphaned-pods.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { remove } from './deletions.ts';
import { type Action, type CreateTask, earlier, type Plan } from './plan.ts';
import { planIndexes } from './plan-service.ts';
import { jobOfReplicaSet, workloadNameOf } from './replica-sets.ts';
import { inOrderOfKeeping } from './scale-down-order.ts';
import type { TaskFacts } from './task-facts.ts';
import { templateHash } from './task-template.ts';

interface Group {
  set: JobReplicaSet;
  facts: TaskFacts[];
}

export function planReplicaSets(job: Job, facts: readonly TaskFacts[], nowMs: number): Plan {
  const orphaned = orphanedWorkloads(job);
  const groups = new Map<string | undefined, Group>(
    job.spec.update.replicaSets?.map((set) => [set.name, { set, facts: [] }]),
  );
  const deletions: Action[] = [];
  for (const fact of facts.filter(({ own }) => own)) {
    const group = groups.get(workloadNameOf(fact.task));
    if (group) group.facts.push(fact);
    else if (!fact.isTerminating) deletions.push(remove(fact, 'ScaledDown'));
  }
  const managed = withinQueue(
    job,
    [...groups.values()].filter(({ set }) => !orphaned.includes(set.name)),
  );
  const live = facts.filter((fact) => fact.live);
  const creations: CreateTask[] = [];
  let wakeAtMs: number | undefined;
  for (const group of managed) {
    const plan = planGroup(job, group, { live, nowMs });
    wakeAtMs = earlier(wakeAtMs, plan.wakeAtMs);
    for (const action of plan.actions)
      if (action.type === 'create') creations.push({ ...action, replicaSet: group.set.name });
      else deletions.push(action);
  }
  const actions = [...deletions, ...withUnusedNames(creations, facts)];
  return { actions, ...(wakeAtMs === undefined ? {} : { wakeAtMs }) };
}

function planGroup(job: Job, group: Group, { live, nowMs }: { live: TaskFacts[]; nowMs: number }): Plan {
  const alone = jobOfReplicaSet(job, group.set);
  const hash = templateHash(alone);
  // The job also has rolling updates of its own, for example after a ConfigMap change. During a Deployment's
  // rollout, the job replaces only broken tasks, so that both updates together stay within maxUnavailable.
  const isRollingOut = (job.spec.update.replicaSets?.length ?? 0) > 1;
  const facts = group.facts.map((fact) => {
    const updated =
      (isRollingOut && fact.mayServe) || fact.task.metadata.labels?.[templateHashLabel] === hash;
    return updated === fact.updated ? fact : { ...fact, updated };
  });
  return planIndexes(alone, facts, {
    indexes: indexesOf(group.facts, { replicas: group.set.replicas, related: live }),
    nowMs,
  });
}

/**
 * Chooses the indexes that should have a task: first those with a live task, then those whose task failed, so that
 * its retry backoff applies, then the lowest unused indexes.
 */
export function indexesOf(
  facts: readonly TaskFacts[],
  { replicas, related }: { replicas: number; related: readonly TaskFacts[] },
): Set<number> {
  const live = facts.filter((fact) => fact.live);
  const candidates = [
    ...(live.length > replicas ? inOrderOfKeeping(live, related) : live),
    ...facts.filter((fact) => !fact.live && !fact.isTerminating),
  ];
  const indexes = new Set<number>();
  for (const { index } of candidates) if (indexes.size < replicas) indexes.add(index);
  for (let index = 0; indexes.size < replicas; index++) indexes.add(index);
  return new Set([...indexes].sort((left, right) => left - right));
}

/**
 * Reduces the sizes of the ReplicaSets to what the job's queue has admitted. Tasks that exist come first. The
 * remaining capacity goes to the ReplicaSets that were listed last, which are the newest.
 */
function withinQueue(job: Job, groups: readonly Group[]): Group[] {
  let left = admittedTasks(job);
  const take = (wanted: number): number => {
    const taken = Math.min(left, wanted);
    left -= taken;
    return taken;
  };
  const existing = groups.map((group) => {
    const indexes = new Set(group.facts.filter(({ live }) => live).map(({ index }) => index));
    return { group, kept: take(Math.min(group.set.replicas, indexes.size)) };
  });
  return existing.reverse().map(({ group: { set, facts }, kept }) => ({
    set: { ...set, replicas: kept + take(set.replicas - kept) },
    facts,
  }));
}

/** Picks attempt numbers that make task names unique, because tasks of other ReplicaSets use the same indexes. */
function withUnusedNames(creations: readonly CreateTask[], facts: readonly TaskFacts[]): CreateTask[] {
  const next = new Map<number, number>();
  for (const { index, attempt } of facts) next.set(index, Math.max(next.get(index) ?? 0, attempt + 1));
  return creations.map((creation) => {
    const attempt = next.get(creation.index) ?? 0;
    next.set(creation.index, attempt + 1);
    return { ...creation, attempt };
  });
}
