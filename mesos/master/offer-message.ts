/** Builds the Mesos Offer message for resources on a node. */
import { defaultMesosRole } from '../../api/kinds/jobs/job-labels.ts';
import { regionLabel, zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import type { Framework, Node } from '../../api/kinds/resources.ts';
import { resourcesOf } from '../../client/mesos/amounts.ts';
import type { Offer } from '../../client/mesos/messages.ts';
import type { OfferedResources } from '../allocator/offered-resources.ts';
import { maintenanceOf } from '../maintenance.ts';
import { addressOf, attributesOf } from '../node-message.ts';
import { reservedResources } from '../reservations/reserved-resources.ts';

interface Offered {
  id: string;
  offered: OfferedResources;
  node: Node;
  framework: Framework;
  /** The IDs of the framework's executors on the node. */
  executors: readonly string[];
}

export function offerMessage({ id, offered, node, framework, executors }: Offered): Offer {
  const { metadata } = node;
  const address = addressOf(node);
  const allocation = isMultiRole(framework) ? { allocation_info: { role: offered.role } } : {};
  const region = metadata.labels?.[regionLabel];
  const zone = metadata.labels?.[zoneLabel];
  const unavailability = maintenanceOf(node)?.unavailability;
  return {
    id: { value: id },
    framework_id: { value: offered.framework },
    agent_id: { value: metadata.name },
    hostname: address.hostname,
    url: { scheme: 'https', address, path: '/' },
    resources: [
      ...resourcesOf(offered.amounts, offered.ports).map((resource) => ({
        ...resource,
        role: defaultMesosRole,
      })),
      ...reservedResources(offered.amounts, { isRefined: isRefined(framework) }),
    ].map((resource) => ({ ...resource, ...allocation })),
    attributes: attributesOf(node),
    executor_ids: executors.map((value) => ({ value })),
    ...allocation,
    ...(unavailability ? { unavailability } : {}),
    ...(region !== undefined && zone !== undefined
      ? { domain: { fault_domain: { region: { name: region }, zone: { name: zone } } } }
      : {}),
  };
}

/**
 * Returns whether the framework has the Mesos capability MULTI_ROLE. A framework without it has a single
 * role, and receives no `allocation_info` in its offers.
 */
function isMultiRole({ spec }: Framework): boolean {
  return spec.capabilities.includes('MULTI_ROLE');
}

/**
 * Returns whether the framework supports Mesos reservation refinement, the format in which reservations can
 * be nested.
 */
function isRefined({ spec }: Framework): boolean {
  return spec.capabilities.includes('RESERVATION_REFINEMENT');
}
