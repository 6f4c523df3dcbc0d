/** Submits the objects of a FleetDeployment to the hub's admission as dry runs, because the hub never creates them. */
import { Deployment, type FleetDeployment, Pod, Service } from '../../../api/kinds/resources.ts';
import type { PodTemplate } from '../../../api/kinds/workloads/pod-template.ts';
import { ApiError, undefinedIf } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { admittedTemplate } from '../admitted-template.ts';
import { deploymentSpecOf, serviceSpecOf } from './member-objects.ts';

/** Returns the template to send to the members. Throws if the hub refuses the Deployment, the Service or a Pod. */
export async function admitAtHub(fleet: FleetDeployment, client: Client): Promise<PodTemplate> {
  try {
    await dryRunObjects(fleet, client);
    return await admittedTemplate(client, Pod, fleet);
  } catch (error) {
    throw isApiRejection(error)
      ? new ApiError('Forbidden', `the hub refuses the template: ${messageOf(error)}`)
      : error;
  }
}

async function dryRunObjects(fleet: FleetDeployment, client: Client): Promise<void> {
  const { namespace, name, labels } = fleet.metadata;
  const { service, replicas } = fleet.spec;
  const [metadata, parameters] = [{ namespace, name, labels }, { dryRun: true }];
  await client
    .create(Deployment, { metadata, spec: { ...deploymentSpecOf(fleet), replicas } }, parameters)
    .catch(ignoreExisting);
  // Omit the node ports from the dry run, because they need to be free only in the members.
  const ports = service?.ports?.map(({ nodePort: _nodePort, ...port }) => port);
  if (service)
    await client
      .create(Service, { metadata, spec: { ...serviceSpecOf(fleet), ports } }, parameters)
      .catch(ignoreExisting);
}

/** AlreadyExists means that admission passed, because the API server checks the name only afterwards. */
const ignoreExisting = undefinedIf('AlreadyExists');
