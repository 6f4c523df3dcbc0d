/** Submits the objects of a FleetDeployment to the hub's admission as dry runs, because the hub never creates them. */
import { Deployment, type FleetDeployment, Pod, Service } from '../../../api/kinds/resources.ts';
import type { PodTemplate } from '../../../api/kinds/workloads/pod-template.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isApiRejection } from '../../ignoring-changes.ts';
import { deploymentSpecOf, serviceSpecOf } from './member-objects.ts';

/** Returns the template with the image digests, resources and RuntimeClass that the hub gives its pods. */
export async function admittedTemplate(fleet: FleetDeployment, client: Client): Promise<PodTemplate> {
  const { template } = fleet.spec;
  const { spec: admitted } = await dryRun(fleet, client).catch((error: unknown) => {
    throw isApiRejection(error)
      ? new ApiError('Forbidden', `the hub refuses the template: ${messageOf(error)}`)
      : error;
  });
  const spec = { ...template.spec, runtimeClassName: admitted['runtimeClassName'] };
  for (const field of ['containers', 'initContainers'] as const)
    spec[field] &&= spec[field].map((container) => {
      const { image, resources } = admitted[field]?.find(({ name }) => name === container.name) ?? container;
      return { ...container, image, resources };
    });
  spec.volumes &&= spec.volumes.map(
    (volume) => (volume.image && admitted.volumes?.find(({ name }) => name === volume.name)) || volume,
  );
  return { ...template, spec };
}

async function dryRun(fleet: FleetDeployment, client: Client): Promise<Pod> {
  const { namespace, name, labels } = fleet.metadata;
  const { template, service, replicas } = fleet.spec;
  const [metadata, parameters] = [{ namespace, name, labels }, { dryRun: true }];
  await client
    .create(Deployment, { metadata, spec: { ...deploymentSpecOf(fleet), replicas } }, parameters)
    .catch(ignoreExisting);
  // It does not matter which node ports are free at the hub.
  const ports = service?.ports?.map(({ nodePort: _nodePort, ...port }) => port);
  if (service)
    await client
      .create(Service, { metadata, spec: { ...serviceSpecOf(fleet), ports } }, parameters)
      .catch(ignoreExisting);
  const { labels: podLabels, annotations } = template.metadata;
  return client.create(
    Pod,
    {
      metadata: { namespace, generateName: `${name}-`, labels: podLabels, annotations },
      spec: template.spec,
    },
    parameters,
  );
}

/** The API server checks that a name is free only after admission. */
function ignoreExisting(error: unknown): void {
  if (!hasReason(error, 'AlreadyExists')) throw error;
}
