/**
 * Writes the objects of a FleetDeployment in one member.
 *
 * Invariant: each update or deletion is conditional on a version of the object that the FleetDeployment was seen to
 * own. The hub's admission has accepted every spec that is sent.
 */
import { Deployment, type FleetDeployment, type Resource, Service } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import type { Member } from '../members/member.ts';
import { admitAtHub } from './admission.ts';
import type { ClusterPlan } from './decide.ts';
import { deploymentSpecOf, metadataOf, serviceSpecOf } from './member-objects.ts';
import type { Context } from './observe.ts';

type Target = Context & { fleet: FleetDeployment; member: Member };

export async function actOnCluster(plan: ClusterPlan, target: Target): Promise<void> {
  if (plan.weight === undefined && plan.replicas === 0) {
    await remove(Service, plan.service, target);
    return remove(Deployment, plan.deployment, target);
  }
  if (plan.blocked) return;
  // Do not scale down a member that is down. If it has no nodes, its pending pods may make its autoscaler add
  // some.
  const replicas = (plan.down && plan.deployment?.spec.replicas) || plan.replicas;
  try {
    if (plan.isReached && !(plan.hasTemplate && plan.hasService))
      return await update({ ...plan, replicas }, target);
  } catch (error) {
    // Scale even if the member refuses the new template, so that a failover still works.
    await scale(plan.deployment, replicas, target);
    throw error;
  }
  await scale(plan.deployment, replicas, target);
}

async function update(
  { deployment, service, hasTemplate, hasService, replicas }: ClusterPlan,
  target: Target,
): Promise<void> {
  const { fleet, client } = target;
  const template = await admitAtHub(fleet, client);
  if (!fleet.spec.service) await remove(Service, service, target);
  else if (!hasService) await write(Service, { existing: service, spec: serviceSpecOf(fleet) }, target);
  if (!hasTemplate)
    await write(
      Deployment,
      { existing: deployment, spec: { ...deploymentSpecOf(fleet), template, replicas } },
      target,
    );
}

async function write<T extends Deployment | Service>(
  resource: Resource<T>,
  { existing, spec }: { existing: T | undefined; spec: Partial<T['spec']> },
  { fleet, member, signal }: Target,
): Promise<void> {
  const metadata = metadataOf(fleet, member, existing);
  // Without strict validation, a Kubernetes member would silently drop the fields that only Gantry has.
  const parameters = { fieldValidation: 'Strict', signal } as const;
  if (existing)
    await member.client.update(
      resource,
      { ...existing, metadata, spec: { ...existing.spec, ...spec } },
      parameters,
    );
  else await member.client.create(resource, { metadata, spec } as unknown as Draft<T>, parameters);
}

async function scale(
  deployment: Deployment | undefined,
  replicas: number,
  { member, signal }: Target,
): Promise<void> {
  if (deployment && deployment.spec.replicas !== replicas)
    await member.client.update(
      Deployment,
      { ...deployment, spec: { ...deployment.spec, replicas } },
      { signal },
    );
}

async function remove<T extends KubeObject>(
  resource: Resource<T>,
  object: T | undefined,
  { member, signal }: Target,
): Promise<void> {
  if (!object || object.metadata.deletionTimestamp) return;
  const { namespace, name, uid, resourceVersion } = object.metadata;
  await member.client.delete(
    resource,
    { namespace, name },
    { preconditions: { uid, resourceVersion }, signal },
  );
}
