/** Marks a node as unschedulable or schedulable. Running tasks are not affected. */

import { cordonedByAnnotation, leavingAnnotation } from '../../api/kinds/nodes/cordon-owner.ts';
import { Node, NodePool } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';

export interface CordonResult {
  node: string;
  unschedulable: boolean;
  /** Whether the node was modified. False if it was already cordoned or uncordoned as requested. */
  changed: boolean;
}

export async function setUnschedulable(
  client: Client,
  name: string,
  unschedulable: boolean,
): Promise<CordonResult> {
  const { metadata, spec } = await client.get(Node, { name });
  const pool = metadata.annotations?.[leavingAnnotation];
  if (!unschedulable && pool) await requireStaying(client, name, pool);
  const changed = (spec.unschedulable ?? false) !== unschedulable;
  // If a controller cordoned the node, remove its annotation, so that the controller does not lift the user's cordon.
  const hasOwner = metadata.annotations?.[cordonedByAnnotation] !== undefined;
  if (changed || hasOwner) {
    const body = {
      ...(hasOwner ? { metadata: { annotations: { [cordonedByAnnotation]: null } } } : {}),
      spec: { unschedulable: unschedulable ? true : null },
    };
    await client.patch(Node, { name }, { type: 'merge', body }, { fieldManager: 'gantry' });
  }
  return { node: name, unschedulable, changed };
}

/** Throws ApiError Conflict if the pool is removing the node, because its controller would undo an uncordon at once. */
async function requireStaying(client: Client, name: string, poolName: string): Promise<void> {
  const pool = await client.get(NodePool, { name: poolName }).catch(undefinedIf('NotFound', 'Forbidden'));
  if (pool?.status.machines?.some(({ node, phase }) => node === name && phase !== 'Joined'))
    throw new ApiError(
      'Conflict',
      `nodepool/${poolName} is removing node ${name}, and would cordon it again; see 'gantry why nodepool/${poolName}'`,
    );
}

export function cordonMessage({ node, unschedulable, changed }: CordonResult): string {
  return `node/${node} ${changed ? '' : 'already '}${unschedulable ? 'cordoned' : 'uncordoned'}`;
}
