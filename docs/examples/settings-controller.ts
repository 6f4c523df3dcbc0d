import { ConfigMap, controller, Job, ownerReference } from '../../client/index.ts';

/** Creates a ConfigMap for every job, and recreates the ConfigMap if it is deleted. */
export const settingsController = controller(Job)
  .owns(ConfigMap)
  .reconcile(async (job, context) => {
    if (context.cache(ConfigMap).ownedBy(job).length > 0) return;
    const { name, namespace } = job.metadata;
    await context.client.create(ConfigMap, {
      metadata: { name: `${name}-settings`, namespace, ownerReferences: [ownerReference(job)] },
      data: { replicas: String(job.spec.replicas ?? 1) },
    });
  });
