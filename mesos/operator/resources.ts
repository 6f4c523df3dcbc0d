/**
 * Handlers for the Mesos operator API calls that manage role reservations and persistent volumes. These calls
 * can use any of an agent's resources that are not in use by a task.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Operation, Resource } from '../../client/mesos/messages.ts';
import { RemainingResources } from '../launching/remaining-resources.ts';
import { nodeResourcesOf } from '../node-resources.ts';
import { convert, OperationError } from '../reservations/conversions.ts';
import type { MasterView } from './master-view.ts';

export interface ResourcesCall {
  agent_id?: { value?: string };
  resources?: Resource[];
  volumes?: Resource[];
}

/**
 * Applies a resource operation, such as RESERVE, to a Mesos agent. The operation may take resources that are
 * currently offered to a framework. Any such offer is rescinded.
 */
export async function changeResources(
  master: MasterView,
  type: 'RESERVE' | 'UNRESERVE' | 'CREATE' | 'DESTROY',
  { agent_id, resources = [], volumes = [] }: ResourcesCall = {},
): Promise<undefined> {
  const { cluster, reservations } = master.facts;
  const agent = agent_id?.value ?? '';
  const node = cluster.nodes.cache.get(agent);
  if (!node) throw new ApiError('BadRequest', `No agent found with specified ID ${JSON.stringify(agent)}`);
  const { free: amounts, ports } = nodeResourcesOf(
    node,
    cluster.tasksOn(agent),
    cluster.unusedReservedOn(agent),
  );
  const operation: Operation = {
    type,
    reserve: { resources },
    unreserve: { resources },
    create: { volumes },
    destroy: { volumes },
  };
  try {
    const asking = { principal: undefined };
    await reservations.change(
      agent,
      convert(operation, asking, new RemainingResources([{ amounts, ports }])),
    );
  } catch (error) {
    if (error instanceof OperationError) throw new ApiError(error.reason, error.message);
    throw error;
  }
}
