/** Infers which jobs of its namespace a job needs, from `spec.after` and the addresses in its settings. Pure functions. */
import { Job, Service } from '../resources.ts';
import { addressesInSettings, clusterNamesOf } from '../tasks/setting-addresses.ts';
import { type ConfigLookup, settingsOf } from '../tasks/task-settings.ts';
import type { RelatedObjects } from './related.ts';

/**
 * Returns the direct dependencies, which can form cycles. `objects` must have the namespace's jobs and Services.
 * Without `lookup`, addresses in ConfigMaps and Secrets are not found.
 */
export function jobDependencies(
  job: Job,
  objects: RelatedObjects,
  lookup: ConfigLookup = () => undefined,
): Job[] {
  const { namespace = '', name: own } = job.metadata;
  const declared = (job.spec.after ?? []).flatMap((entry) => objects.named(Job, job, entry.job) ?? []);
  const inferred = addressesInSettings(settingsOf(job.spec.template.spec, lookup))
    .flatMap(({ host }) => clusterNamesOf(host, namespace))
    .filter((target) => target.namespace === namespace)
    .flatMap(({ kind, name }) => {
      if (kind === 'Job') return objects.named(Job, job, name) ?? [];
      const service = objects.named(Service, job, name);
      return service ? objects.selectedBy(Job, service) : [];
    });
  return [...new Set([...declared, ...inferred])].filter(({ metadata }) => metadata.name !== own);
}
