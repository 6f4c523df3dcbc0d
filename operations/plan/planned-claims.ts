/** Predicts the PersistentVolumeClaims that jobs would create for their planned tasks. */

import { claimNameOf } from '../../api/kinds/jobs/claim-names.ts';
import { type Job, PersistentVolumeClaim, type Task } from '../../api/kinds/resources.ts';
import { claimSourceOf } from '../../api/kinds/tasks/task-claims.ts';
import { claimTemplateOf } from '../../api/kinds/tasks/volume-references.ts';
import { keyOf, ownerReference } from '../../api/meta/object-meta.ts';
import type { DryRuns } from './dry-runs.ts';

/**
 * Returns the new PersistentVolumeClaims that the planned tasks would need. For each claim template, one
 * claim is created as a dry run, so that the API server fills in the defaults. The other claims from the same
 * template are copies of the dry run's result, with different names.
 */
export async function plannedClaims(
  dryRuns: DryRuns,
  jobs: readonly Job[],
  { tasks, claims }: { tasks: readonly Task[]; claims: readonly PersistentVolumeClaim[] },
): Promise<PersistentVolumeClaim[]> {
  const there = new Set(claims.map(keyOf));
  const planned: PersistentVolumeClaim[] = [];
  for (const { metadata: job, spec } of jobs) {
    const { namespace } = job;
    const mine = tasks.filter((task) => task.metadata.namespace === namespace && task.spec.job === job.name);
    for (const { metadata, spec: claimSpec } of spec.identity?.volumeClaimTemplates ?? []) {
      const missing = mine
        .map((task) => claimNameOf(metadata.name, task.metadata.name))
        .filter((name) => !there.has(`${namespace}/${name}`));
      const [first] = missing;
      if (first === undefined) continue;
      const draft = { metadata: { ...metadata, namespace, name: first }, spec: claimSpec };
      const model = await dryRuns.create(PersistentVolumeClaim, draft);
      for (const name of missing) {
        const uid = `plan/${namespace}/${name}`;
        planned.push({ ...model, metadata: { ...model.metadata, name, uid } });
      }
    }
  }
  return [...planned, ...(await ephemeralClaims(dryRuns, tasks))];
}

/** Returns the claims of the tasks' ephemeral volumes, with one dry run for each distinct template. */
async function ephemeralClaims(dryRuns: DryRuns, tasks: readonly Task[]): Promise<PersistentVolumeClaim[]> {
  const models = new Map<string, PersistentVolumeClaim>();
  const planned: PersistentVolumeClaim[] = [];
  for (const task of tasks)
    for (const volume of task.spec.volumes ?? []) {
      const spec = claimTemplateOf(volume)?.spec;
      if (!spec) continue;
      const { namespace = '' } = task.metadata;
      const key = JSON.stringify([namespace, spec]);
      const draft = { metadata: { namespace, generateName: 'plan-' }, spec };
      const model = models.get(key) ?? (await dryRuns.create(PersistentVolumeClaim, draft));
      models.set(key, model);
      const name = claimSourceOf(task, volume)!.claimName;
      const uid = `plan/${namespace}/${name}`;
      planned.push({ ...model, metadata: { namespace, name, uid, ownerReferences: [ownerReference(task)] } });
    }
  return planned;
}
